package replay

import (
	"cmp"
	"maps"
	"slices"
)

const (
	changedCall = "input or target"
	changedKey  = "key"
)

// effect is a recorded effect that the code does not request as it was recorded.
type effect struct {
	key              string
	spec             *Spec
	isInRetiredBlock bool
	// change is set if its block still requests it, under the name newName.
	change, newName string
}

// callOf returns the target and input of an effect. An inline step has no target, so its name stands for one.
func callOf(name string, spec *Spec) string {
	if spec.Kind != Inline {
		name = spec.Target
	}
	return string(spec.Kind) + " " + name + " " + spec.Digest
}

// unverifiedEffects may have moved, so that a new step could repeat one.
type unverifiedEffects struct {
	effects   []*effect
	unreached *effect
	// index has one effect per name path for each call or name. A new step with that path is just another instance.
	index         map[string]map[string]*effect
	recordedPaths map[string]bool
}

func (u *unverifiedEffects) add(e *effect) {
	u.effects = append(u.effects, e)
	if u.unreached == nil && e.change == "" && !e.isInRetiredBlock {
		u.unreached = e
	}
	name, path := NameOf(e.key), namePath(e.key)
	traits := []string{callOf(name, e.spec), callOf(cmp.Or(e.newName, name), e.spec)}
	switch e.change {
	case "":
		traits = append(traits, name)
	case changedCall:
		path = ""
	}
	if u.index == nil {
		u.index = map[string]map[string]*effect{}
	}
	for _, trait := range traits {
		if u.index[trait] == nil {
			u.index[trait] = map[string]*effect{}
		}
		u.index[trait][path] = e
	}
}

// conflictWith returns an effect that a new step could repeat.
func (u *unverifiedEffects) conflictWith(step *Step, j *journal) *effect {
	if u == nil || !step.spec.Kind.isEffect() {
		return nil
	}
	name, path := NameOf(step.key), namePath(step.key)
	was := cmp.Or(step.was, name)
	traits := []string{callOf(name, &step.spec), callOf(was, &step.spec)}
	if !u.recordedPaths[path] {
		traits = append(traits, name, was, callOf(name, &Spec{Kind: Inline, Digest: step.spec.Digest}))
	}
	for _, trait := range traits {
		for _, other := range slices.Sorted(maps.Keys(u.index[trait])) {
			if other != path {
				return u.index[trait][other]
			}
		}
	}
	// A late step shows that the code has changed, so it needs no resemblance.
	if !j.isReplayed() {
		return u.unreached
	}
	return nil
}
