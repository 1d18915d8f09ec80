package replay

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// A pending signal is unused if a trial without it acts like the run. It stays consumed, and is listed as an open item,
// unless another signal has overwritten it, or it only repeats the signal before it.

const (
	// An end makes any trials until they have replayed cheapTrialSteps steps. Beyond that, it makes about maxTrials,
	// and none for a listener whose code has had an effect elsewhere, as in another iteration of a loop.
	cheapTrialSteps = 20_000
	maxTrials       = 64
	// The trial of a block repeats the steps outside it. Beyond maxOuterSteps, an activation makes trials at only
	// maxCostlyEnds ends, so that a loop stays linear.
	maxOuterSteps = 200
	maxCostlyEnds = 8
	// maxPayloadTrials bounds the different payloads that are tested for a repetition.
	maxPayloadTrials = 4
)

// review has the pending signals of a block that has returned or continued as new.
type review struct {
	replay  *Replay
	ending  *Step
	digest  string
	holders []*coroutine
	// base is the trial with all signals. It is nil if there can be no trials.
	base   *Replay
	trials int
	// hasDiverged means that the code has not repeated its run in a trial, so that no signal counts as handled.
	hasDiverged bool
	// unused has the signals that all further trials omit.
	unused []*heldSignal
}

// noteEnd precedes the entry that returns from a block, or continues as new. The listener of an inner block may have
// stored its signals outside, so the end of the function reviews those.
func (r *Replay) noteEnd(ending *Step, end Entry) {
	if r.isTrial {
		return
	}
	outer := ending.parent
	for outer != nil && outer.block.main == nil {
		outer = outer.parent
	}
	var holders []*coroutine
	for _, co := range ending.block.holders.sorted() {
		switch pending, _ := co.pendingSignals(); {
		case len(pending) == 0:
		case outer != nil && !r.definition.HasIsolatedBlocks && co.isListener():
			outer.block.holders.add(co)
		case !ending.isPast:
			holders = append(holders, co)
		}
	}
	if len(holders) > 0 {
		r.reviews = append(r.reviews, &review{replay: r, ending: ending, digest: digestOfEnd(end), holders: holders})
	}
}

// listUnused runs after the rewinds, which may give signals back.
func (r *Replay) listUnused() {
	for _, v := range r.reviews {
		for _, it := range v.run() {
			r.list(v.ending.key, it.wait)
		}
	}
	r.reviews = nil
}

// run returns the signals to list, oldest first.
func (v *review) run() (listed []*heldSignal) {
	v.runBase()
	slices.SortFunc(v.holders, func(a, b *coroutine) int { return cmp.Compare(b.heldAt, a.heldAt) })
	var untested *heldSignal
	hasHadEffect := map[string]bool{}
	for _, co := range v.holders {
		source := co.future.op.Spec.Source
		isWorthTrial := v.trials < maxTrials && !(hasHadEffect[source] && co.isListener())
		switch pending, previous := co.pendingSignals(); {
		case len(pending) == 0:
		case v.base != nil && (isWorthTrial || v.trials*len(v.base.script.steps) < cheapTrialSteps):
			unused := v.judge(co, pending, previous)
			listed, hasHadEffect[source] = append(listed, unused...), len(unused) == 0
		case co.isListener() && v.ending == v.replay.root && !v.replay.compactLog():
			v.replay.needsRestart = true
			return nil
		case co.isListener() && !v.hasDiverged:
			untested = pending[0]
		default:
			listed = append(listed, pending...)
		}
	}
	if r := v.replay; untested != nil && !r.hasUntestedSignal {
		r.hasUntestedSignal = true
		r.warn("no trial can tell whether the signal of %s has had an effect, so it counts as handled", untested.wait)
	}
	slices.Reverse(listed)
	return listed
}

func (v *review) runBase() {
	r := v.replay
	if !r.compactLog() {
		return
	}
	if v.isCostly() {
		if r.log.costlyEnds++; r.log.costlyEnds > maxCostlyEnds {
			return
		}
	}
	base := r.newScriptedTrial(nil)
	defer base.Close()
	base.runTurns()
	if v.hasDiverged = base.Fault() != nil || base.rewinds.results[v.ending.key] != v.digest; !v.hasDiverged {
		v.base = base
	}
}

func (v *review) isCostly() bool {
	outer := 0
	for _, step := range v.replay.log.steps {
		if !step.isInside(v.ending) {
			if outer++; outer > maxOuterSteps {
				return true
			}
		}
	}
	return false
}

// judge returns the signals to list of one holder. Each of its signals has led to the next wait, so a trial can omit
// only the newest.
func (v *review) judge(holder *coroutine, pending []*heldSignal, previous *heldSignal) []*heldSignal {
	hasEffect := func(index int) bool { return !v.try(pending[:index+1], nil).isSame }
	if hasEffect(0) {
		return nil
	}
	count := 1 + sort.Search(len(pending)-1, func(index int) bool { return hasEffect(index + 1) })
	unused := pending[:count]
	if count < len(pending) {
		previous = pending[count]
	}
	if v.areOverwritten(unused) {
		return nil
	}
	repeats := v.countRepeats(unused, previous)
	if repeats > 0 && v.areCounted(unused, previous, holder.held.before(previous)) {
		repeats = 0
	}
	v.unused = append(v.unused, unused...)
	return unused[:count-repeats]
}

// verdict is the result of a trial. isSame also means that the main code has waited for its conditions as long.
type verdict struct{ hasSameSteps, isSame bool }

func (v *review) try(omitted []*heldSignal, change func(*script)) verdict {
	v.trials++
	trial := v.replay.newScriptedTrial(slices.Concat(v.unused, omitted))
	defer trial.Close()
	if change != nil {
		change(trial.script)
	}
	trial.runTurns()
	hasSameSteps := trial.actsLike(v.base, v.ending)
	return verdict{hasSameSteps, hasSameSteps && slices.Equal(trial.script.wakes, v.base.script.wakes)}
}

// areOverwritten is true if the run differs when the signals arrive after those of the other listeners.
func (v *review) areOverwritten(unused []*heldSignal) bool {
	base, own := v.base.script, map[*Step]bool{}
	for _, it := range unused {
		for step := base.carrier(it); step != nil; step = step.parent {
			own[step] = true
		}
	}
	var last uint64
	for key, result := range base.results {
		step := base.steps[key]
		isSignal := step.spec.Kind == Await || !v.base.entersInScript(step) && v.replay.hasWaits(step)
		if isSignal && result.Error == nil && !own[step] && !step.owner.isMain() {
			last = max(last, result.Seq)
		}
	}
	if oldest := base.carrier(unused[len(unused)-1]); oldest == nil || last < 2*oldest.position {
		return false
	}
	return !v.try(nil, func(s *script) {
		for _, it := range unused {
			if step := s.carrier(it); step != nil && s.results[step.key] != nil {
				s.results[step.key].Seq = max(s.results[step.key].Seq, last+1)
			}
		}
	}).isSame
}

// countRepeats counts the oldest unused signals that could take the place of the previous one, which matters.
func (v *review) countRepeats(unused []*heldSignal, previous *heldSignal) (count int) {
	base := v.base.script
	if previous == nil || previous.hasEffect {
		return 0
	}
	target, first := base.carrier(previous), base.carrier(unused[len(unused)-1])
	if target == nil || first == nil || v.try(append(slices.Clip(unused), previous), nil).hasSameSteps {
		return 0
	}
	// Only a different payload can show that the code ignores it. An equal one may be a second amount.
	isEqual := target.result != nil && first.result != nil && bytes.Equal(target.result.Payload, first.result.Payload)
	if isEqual && !isEmpty(previous.shortPayload) {
		return 0
	}
	tested := map[string]bool{}
	for _, it := range slices.Backward(unused) {
		source := base.carrier(it)
		if it.name != previous.name || source == nil || source.result == nil || source.depth != target.depth {
			break
		}
		if payload := string(source.result.Payload); !tested[payload] && len(tested) < maxPayloadTrials {
			tested[payload] = true
			if !v.try(unused, func(s *script) { s.replace(target, source, 2*first.position) }).hasSameSteps {
				break
			}
		}
		count++
	}
	return count
}

// areCounted is true if the code needs two signals, but any two. It then treats them like the entries of a queue.
func (v *review) areCounted(unused []*heldSignal, previous, earlier *heldSignal) bool {
	if earlier == nil || earlier.name != previous.name {
		return false
	}
	base := v.base.script
	first, second, third := base.carrier(earlier), base.carrier(previous), base.carrier(unused[len(unused)-1])
	if first == nil || first.depth != second.depth {
		return false
	}
	dropFirst := func(s *script) { s.replace(first, second, 2*second.position) }
	shift := func(s *script) {
		dropFirst(s)
		s.replace(second, third, 2*third.position)
	}
	return v.try(unused, shift).hasSameSteps && !v.try(append(slices.Clip(unused), previous), dropFirst).hasSameSteps
}

// replace gives a wait the payload of another, and a new seq. The code reads a branch through the result of its race.
func (s *script) replace(target, source *Step, seq uint64) {
	for ; s.results[target.key] != nil && source.result != nil; target, source = target.parent, source.parent {
		s.results[target.key].Payload, s.results[target.key].Seq = source.result.Payload, seq
		if target.parent.spec.Kind != Race {
			return
		}
	}
}
