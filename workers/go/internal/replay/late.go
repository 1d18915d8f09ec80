package replay

import (
	"maps"
	"slices"
)

// lateTrials show that a late step is an addition, and replaces no recorded step. A trial runs the code once more,
// and late steps without a result return their zero value in it.
type lateTrials struct {
	// results has those of the late steps that have run in this activation.
	results map[string]*Record
	// covered has the late steps on the path of a trial, so that a loop does not need one trial per iteration.
	covered map[string]bool
}

// maxRounds ends a loop that repeats a new step until it returns a value.
func maxRounds(records []*Record) int { return 1_000 + 10*len(records) }

func (t *lateTrials) onDelivery(step *Step, result *Record) {
	if step.lateRoot == step && !step.isSkipped {
		if t.results == nil {
			t.results = map[string]*Record{}
		}
		t.results[step.key] = result
	}
}

// firstFailure returns the failed result with the lowest key, or nil.
func (t *lateTrials) firstFailure() *Record {
	for _, key := range slices.Sorted(maps.Keys(t.results)) {
		if t.results[key].Error != nil {
			return t.results[key]
		}
	}
	return nil
}

// mayRunLate requires a late block to replay its own steps first, or a renamed one would run again.
func (r *Replay) mayRunLate(step *Step, inserted []*Step) bool {
	if len(inserted) > 0 && !slices.ContainsFunc(inserted, step.isInside) {
		return false
	}
	return step.lateRoot != nil && r.journal.isReplayedBelow(step.lateRoot.key)
}

// awaitedLateRoots returns the late steps and blocks that the code waits for, and that may continue.
func (r *Replay) awaitedLateRoots() (roots []*Step) {
	inserted := r.awaitedInserted()
	for _, step := range r.open.late.sorted() {
		if r.mayRunLate(step, inserted) {
			roots = append(roots, step.lateRoot)
		}
	}
	return roots
}

// releaseLateSteps handles code that is blocked before the end of the journal. Only a late step can explain that.
func (r *Replay) releaseLateSteps() {
	if len(r.awaitedLateRoots()) == 0 {
		r.diverged(r.omission())
		return
	}
	var others []item
	inserted := r.awaitedInserted()
	for _, it := range r.outbox.withheld {
		step := it.step
		switch {
		case !r.mayRunLate(step, inserted):
			others = append(others, it)
		case step.isInSkipped():
		case it.entry.Action == "add" && step.maySkip:
			r.skip(it)
		case it.entry.Action != "add" || r.passesLateTrial(step.lateRoot):
			r.releaseItem(it)
		}
	}
	r.outbox.withheld = others
	r.runCoroutines() // The code of a skipped block unwinds.
}

func (s *Step) isInSkipped() bool { return s != nil && (s.isSkipped || s.parent.isInSkipped()) }

func (r *Replay) skip(it item) {
	it.step.isSkipped = true
	r.leave(it.step)
	spec := Spec{Kind: Value, Digest: skipped, Source: it.step.spec.Source}
	it.entry.Spec, it.entry.Payload = spec.encode(), nil
	r.rewinds.transcript.onRelease(item{&Step{spec: spec}, it.entry})
	r.outbox.released = append(r.outbox.released, it.entry)
}

func (r *Replay) passesLateTrial(late *Step) bool {
	if r.late.covered[late.key] || r.Fault() != nil {
		return r.Fault() == nil
	}
	if r.late.covered == nil {
		r.late.covered = map[string]bool{}
	}
	r.late.covered[late.key] = true
	if reason := r.runLateTrial(""); reason != "" {
		r.diverged(duplication(late, reason))
	}
	return r.Fault() == nil
}

// runLateTrial returns the reason why the trial has failed, if it has. The withheld step gets no result in it.
func (r *Replay) runLateTrial(withheld string) string {
	trial := r.newTrial(r.records, r.past)
	defer trial.Close()
	trial.inserted.passed, trial.inserted.withheld = r.inserted.passed, withheld
	for range maxRounds(r.records) {
		for trial.HasTurn() && (trial.turn == 0 || !trial.journal.isReplayed()) {
			trial.runTurn()
		}
		if fault := trial.Fault(); fault != nil {
			return fault.Message
		}
		if trial.journal.isReplayed() {
			return ""
		}
		roots := slices.DeleteFunc(trial.awaitedLateRoots(), func(s *Step) bool { return s.key == withheld })
		if len(roots) == 0 {
			return trial.omission()
		}
		for _, step := range roots {
			if withheld == "" {
				r.late.covered[step.key] = true
			}
			result := r.late.results[step.key]
			if step.isSkipped = result == nil; step.isSkipped {
				result = &Record{Step: step.key}
			}
			trial.Receive(result)
		}
	}
	return "the code keeps requesting late steps"
}

// Unverified explains why a replay without effects cannot vouch for the code. It is empty if it can.
func (r *Replay) Unverified(records []*Record) string {
	if r.unverified != nil {
		return r.unverified.effects[0].describe()
	}
	if late := r.open.late.sorted(); !r.journal.isReplayed() && len(late) > 0 {
		return "the rest of the replay needs the result of the late step " + late[0].String()
	}
	_, inner := splitJournal(records)
	for _, record := range inner {
		if record.Spec.Kind.isEffect() && slices.Contains(r.definition.Retired, NameOf(record.Step)) {
			return "the retired step " + record.Step + " may have moved to code that the run has not reached"
		}
	}
	return ""
}

// Skipped returns the keys of the open steps that record a skip.
func (r *Replay) Skipped() []string {
	keys := slices.Sorted(maps.Keys(r.open.byKey))
	return slices.DeleteFunc(keys, func(key string) bool { return !r.open.byKey[key].isSkipped })
}
