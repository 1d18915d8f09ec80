package replay

import "slices"

// The node can stop the branch of a race at any moment, and would then leave an unread signal in it. So a loser of a
// Select there gives its signal back at once. The code does not notice: if it awaits the loser again, that waits anew,
// in another step. The recorded STEP_CANCELLED puts a replay into the same state.

// noteLoser notes a future that has lost a Select.
func (r *Replay) noteLoser(f *Future) {
	if r.definition.HasSignals && (f.co != nil || f.Kind() == Await) {
		eachRace(&Step{parent: f.creator.block}, func(*Step) {
			f.hasLostInRace = true
			r.racingLosers.add(f)
		})
	}
}

// revokeRacingLosers runs when the code is blocked. Its entries go first, because any other may end the race.
func (r *Replay) revokeRacingLosers() {
	if r.racingLosers.len() == 0 {
		return
	}
	others := len(r.outbox.withheld)
	for _, f := range r.racingLosers.sorted() {
		switch {
		case !f.isLoser || f.isCancelled || f.creator.block.block == nil:
		case f.finished == 0:
			if f.co != nil && f.co.newestStarted != nil {
				r.revokeOmitted(f.co.newestStarted.step)
			}
			continue
		case f.co != nil:
			if f.co.hasOnlyWaited() {
				r.revokeHelper(f)
			}
		case f.step.spec.Key == nil:
			r.revoke(f.step)
		}
		r.racingLosers.delete(f)
	}
	r.outbox.withheld = slices.Concat(r.outbox.withheld[others:], r.outbox.withheld[:others])
}

// revokeOmitted gives back the signal of a coroutine that a rewind has left at its wait.
func (r *Replay) revokeOmitted(wait *Step) {
	if wait != nil && wait.isWithheld && r.journal.stopped[wait.key] {
		r.revoke(wait)
	}
}

// hasOnlyWaited reports whether the last step of a coroutine is a wait of its own, at which a replay can leave it.
func (co *coroutine) hasOnlyWaited() bool {
	wait := co.newestStarted
	if wait == nil || wait.Kind() != Await || wait.step.spec.Key != nil || wait.isSelected {
		return false
	}
	isOwn := func(f *Future) bool { return f.creator.descendsFrom(co) }
	return co.taken == wait.step && !slices.ContainsFunc(co.block.block.unread.sorted(), isOwn)
}

// intercepts takes the result of a step. It is true if that only says that the signal has gone back.
func (f *Future) intercepts(record *Record) bool {
	hasLost := f.hasLostInRace || f.creator.future != nil && f.creator.future.hasLostInRace
	f.isReplaced = hasLost && f.Kind() == Await && !f.step.isCancelled &&
		record.Error != nil && record.Error.Code == Cancelled
	if f.isReplaced {
		for _, co := range f.waiters {
			f.replay.wake(co)
		}
	}
	return f.isReplaced
}

// waitAnew gives each replaced wait that the code needs a new step.
func (co *coroutine) waitAnew(futures []*Future) {
	for _, f := range futures {
		if !f.isReplaced || f.isGivenUp() || f.creator.block.block == nil {
			continue
		}
		op, old := f.op, f.step
		op.Key, op.Was, op.Late = &old.key, "", NotLate
		f.isReplaced, f.step = false, co.replay.request(co, old.parent, &op)
		f.step.owner, f.step.future, f.step.onResult = old.owner, f, f.onResult
	}
}
