package replay

import (
	"cmp"
	"fmt"
)

const (
	ifMoved     = "If it has moved, let the old code finish this run."
	ifUnchanged = "If the code is unchanged, it depends on a clock, a random number, the order of a map or other " +
		"state outside a step; orbitvet finds most of those. A rerun has another ExecutionID."
)

func mismatch(step *Step, recorded *Spec) string {
	input := func(spec *Spec) string {
		if spec.Digest == "" {
			return "null"
		}
		return cmp.Or(spec.Excerpt, "the digest "+spec.Digest)
	}
	what, now, then, fix := "input", input(&step.spec), input(recorded), "accept the change with orbit.Was"
	if step.spec.Kind != recorded.Kind {
		what, now, then, fix = "kind", string(step.spec.Kind), string(recorded.Kind), "retire the name"
	} else if step.spec.Target != recorded.Target {
		what, now, then, fix = "target", step.spec.Target, recorded.Target, "retire the name"
	}
	return fmt.Sprintf("%s differs in its %s: the code has %s, but %s recorded %s. Restore the code, or %s. %s",
		step, what, now, recorded.Source, then, fix, ifUnchanged)
}

// omission describes code that blocks or ends before it has requested a recorded step.
func (r *Replay) omission() string {
	missing, instead := r.journal.firstMissing(), ""
	for _, it := range r.outbox.withheld {
		late := it.step.lateRoot
		if it.entry.Action == "add" && !isOwn(it.step.key) && (late == nil || late.result == nil) {
			instead = fmt.Sprintf(", but the new step %s", it.step)
			break
		}
	}
	if failed := r.late.firstFailure(); failed != nil && instead == "" {
		return fmt.Sprintf("the late step %s has failed with %s, and then the code does not request %s. Handle that "+
			"error and redrive, or fail the function with `orbit redrive --action fail`.",
			failed.Step, failed.Error.Code, missing.Step)
	}
	return fmt.Sprintf("the code does not request %s, which %s recorded%s. Declare a new step with orbit.LateRun or "+
		"orbit.LateSkip, a renamed one with orbit.Was, and a removed one with orbit.Retired. %s",
		missing.Step, missing.Spec.Source, instead, ifUnchanged)
}

// staleCompensation describes an open step whose body would get the new input, but its compensation the recorded one.
func staleCompensation(step *Step, recorded *Spec) string {
	return fmt.Sprintf("%s has a new input, but it has not finished, and its compensation would get the recorded "+
		"input %s. Let the old code finish that step, and then redrive.", step, cmp.Or(recorded.Excerpt, "null"))
}

func duplication(late *Step, reason string) string {
	return fmt.Sprintf("the late step %s could repeat a recorded step. In a trial where late steps return their zero "+
		"value: %s", late, reason)
}

func (e *effect) origin() string {
	return fmt.Sprintf("%s, which %s recorded in the finished block %s", e.key, e.spec.Source, ParentOf(e.key))
}

func (e *effect) describe() string {
	switch {
	case e.change != "":
		return fmt.Sprintf("%s, which %s recorded, now has another %s", e.key, e.spec.Source, e.change)
	case e.isInRetiredBlock:
		return e.origin() + ", is not retired with its block"
	}
	return "a trial where new steps return their zero value does not reach " + e.origin()
}

func omittedEffect(e *effect) string {
	return fmt.Sprintf("the code no longer requests %s. %s Declare a renamed step with orbit.Was, and a removed one "+
		"with orbit.Retired. The block must reach it even if its new steps return their zero value.",
		e.origin(), ifMoved)
}

func passedStep(step *Step) string {
	return fmt.Sprintf("the new step %s is in the finished block %s, so it would never run. %s If this run does not "+
		"need it, declare it with orbit.LateSkip.", step, step.parent.key, ifMoved)
}

func repeatedEffect(step *Step, e *effect) string {
	return fmt.Sprintf("the new step %s could repeat an effect: %s. %s If it is removed, retire its name.",
		step, e.describe(), ifMoved)
}

func lostSignal(wait *Step) string {
	return fmt.Sprintf("the retired step %s may have the signal for the new step %s. Declare a replacement with "+
		"orbit.Was instead of orbit.Retired. If the new step needs a further signal, give orbit.Was its own name.",
		wait.retiredConsumer, wait)
}
