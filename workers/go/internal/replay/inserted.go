package replay

import (
	"container/heap"
	"slices"
	"strings"
)

// A late step takes effect at its place in the code, although its result is at the end of the history. If the run has
// passed it, it is inserted: no other result is delivered until it has its own. A mark in its record makes later
// replays do the same.

const (
	// insertedMark ends the source of an inserted step. The node refuses a field that it does not know.
	insertedMark = " (late)"
	// promptRank precedes every recorded result.
	promptRank = 0.25
	// trialsPerName bounds the trials for a loop, whose further steps share the last verdict.
	trialsPerName = 8
)

type insertedSteps struct {
	open []*Step
	// undecided has the late steps that the code has requested in this turn, and that have no record.
	undecided []*Step
	// passed has the verdicts of hasPassed, by key and by name path. Trials share it.
	passed map[string]bool
	trials map[string]int
	// withheld is the key of the late step that gets no result in this trial.
	withheld string
}

// isPrompt is false for a step that may stay open in the background for the whole run.
func (s *Step) isPrompt() bool {
	kind := s.spec.Kind
	return kind != Await && kind != Sleep && kind != SleepUntil && !kind.isBlock()
}

// canProgress is false for a block whose code waits for other code.
func (s *Step) canProgress() bool {
	return s.block == nil || s.result != nil || slices.ContainsFunc(s.block.open.sorted(), (*Step).canProgress)
}

func (r *Replay) noteInserted(step *Step, record *Record) {
	if record != nil && strings.HasSuffix(record.Spec.Source, insertedMark) {
		r.inserted.open = append(r.inserted.open, step)
	} else if record == nil && step.lateRoot == step && !step.isPast && r.blockTrial == nil {
		r.inserted.undecided = append(r.inserted.undecided, step)
	}
}

// insertLateSteps runs when the code is blocked.
func (r *Replay) insertLateSteps() {
	for _, step := range r.inserted.undecided {
		if !r.journal.isReplayed() && r.Fault() == nil && r.open.byKey[step.key] == step && r.hasPassed(step) {
			step.spec.Source += insertedMark
			r.inserted.open = append(r.inserted.open, step)
		}
	}
	r.inserted.undecided = nil
}

// hasPassed reports whether the code needs the result of this step to request all recorded ones. A trial guesses.
func (r *Replay) hasPassed(late *Step) bool {
	in, path := &r.inserted, namePath(late.key)
	if r.isTrial {
		for _, key := range []string{late.key, path} {
			if verdict, ok := in.passed[key]; ok {
				return verdict && late.key != in.withheld
			}
		}
		return late.isPrompt() && late.key != in.withheld
	}
	if in.passed == nil {
		in.passed, in.trials = map[string]bool{}, map[string]int{}
	}
	if in.trials[path]++; in.trials[path] <= trialsPerName {
		in.passed[path] = r.runLateTrial(late.key) != ""
	}
	in.passed[late.key] = in.passed[path]
	return in.passed[path]
}

// awaitedInserted returns the innermost inserted steps that can end without another result.
func (r *Replay) awaitedInserted() (steps []*Step) {
	open := slices.DeleteFunc(r.inserted.open, func(s *Step) bool { return r.open.byKey[s.key] != s || s.isWithheld })
	r.inserted.open = open
	for _, step := range open {
		isInner := func(other *Step) bool { return other.parent.isInside(step) && other.canProgress() }
		if step.canProgress() && (step.block == nil || !slices.ContainsFunc(open, isInner)) {
			steps = append(steps, step)
		}
	}
	return steps
}

// dueIndex finds the oldest result, or returns -1. Inserted steps hold back the others, unless a block around them
// has ended.
func (r *Replay) dueIndex(inserted []*Step) int {
	due, hasEnded := -1, false
	if len(inserted) == 0 {
		return min(0, len(r.results)-1)
	}
	for index, it := range r.results {
		if slices.ContainsFunc(inserted, it.step.isInside) {
			if due < 0 || r.results.Less(index, due) {
				due = index
			}
		} else {
			hasEnded = hasEnded || slices.ContainsFunc(inserted, func(s *Step) bool { return s.isInside(it.step) })
		}
	}
	if due < 0 && hasEnded {
		return 0
	}
	return due
}

func (r *Replay) deliverDue() {
	inserted := r.awaitedInserted()
	next := heap.Remove(&r.results, r.dueIndex(inserted)).(queued)
	r.deliver(next.step, next.result, len(inserted) > 0)
}
