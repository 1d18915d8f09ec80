package replay

import "slices"

// begin starts the members of a combinator. It returns nil if the Flow is used out of turn.
func (r *Replay) begin(futures []*Future) (*coroutine, string) {
	co, source := r.enter(forStep)
	if co == nil {
		return nil, source
	}
	for _, f := range futures {
		if f == nil || f.creator == nil || f.race != nil {
			co.misuse("the code at %s waits for a future that is nil, or is a branch of a race", source)
		}
		// All losers give their signals back first, or a new wait could take a later signal before them.
		if !f.isStarted && f.Kind() == Await {
			r.replaceLosers(co, &f.op.Spec)
		}
	}
	for _, f := range futures {
		f.start(co, source)
	}
	return co, source
}

// earliest returns the index of the matching future that has finished first, or -1.
func earliest(futures []*Future, matches func(*Future) bool) int {
	first := -1
	for i, f := range futures {
		if f.finished > 0 && matches(f) && (first < 0 || f.finished < futures[first].finished) {
			first = i
		}
	}
	return first
}

// Select returns the index of the future that has finished first. The others go on.
func (r *Replay) Select(futures []*Future) int {
	co, source := r.begin(futures)
	if co == nil {
		return 0
	}
	if len(futures) == 0 {
		co.misuse("the Select at %s has no futures", source)
	}
	isTimed, finished := slices.ContainsFunc(futures, (*Future).isSleep), 0
	for _, f := range futures {
		if f.isSelected, f.isTimed = true, isTimed; f.finished > 0 {
			finished++
		}
	}
	first := -1
	co.await(source, futures, func() bool {
		first = earliest(futures, func(*Future) bool { return true })
		return first >= 0
	})
	if finished > 1 && co.future == nil && r.definition.HasSignals {
		co.breakTie(futures, first)
	} else {
		co.read(futures[first])
	}
	giveUp(futures)
	if slices.ContainsFunc(futures, func(f *Future) bool { return f.Kind() == Await }) {
		co.handling = &handling{listener: co} // The winner may be the time limit of a listener's wait.
	}
	return first
}

// All returns the index of the future that has failed first, or -1 when all have succeeded.
func (r *Replay) All(futures []*Future) int {
	co, source := r.begin(futures)
	if co == nil {
		return -1 // Each Get then returns an error.
	}
	failed := -1
	co.await(source, futures, func() bool {
		failed = earliest(futures, (*Future).hasFailed)
		for _, f := range futures {
			if f.finished == 0 {
				return failed >= 0
			}
		}
		return true
	})
	if failed >= 0 {
		co.read(futures[failed])
		giveUp(futures)
	}
	return failed
}

// breakTie ends a Select of several finished futures. No signal has woken the code, so those of the winner stay pending
// until its Get. In a trial without them, another future wins.
func (co *coroutine) breakTie(futures []*Future, winner int) {
	for _, f := range futures {
		f.isTied = f.isTied || f.finished > 0
	}
	f := futures[winner]
	if f.co == nil && f.reader == nil {
		standIn := &coroutine{replay: co.replay, block: co.block, future: f}
		standIn.takeSignals(f)
	}
	co.markRead(f)
}

// giveUp notes that the code need not come back to the unread futures.
func giveUp(futures []*Future) {
	for _, f := range futures {
		f.setLoser(!f.isRead && !f.isCancelled && len(f.waiters) == 0)
	}
}

func (f *Future) setLoser(isLoser bool) {
	mayTakeSignal := f.co != nil || f.Kind() == Await || f.Kind().isBlock()
	if block := f.creator.block.block; block != nil && isLoser && mayTakeSignal {
		block.losers.add(f)
		f.replay.noteLoser(f)
	} else if block != nil {
		block.losers.delete(f)
	}
	f.isLoser = isLoser
}

func (f *Future) hasFailed() bool {
	return f.result.Error != nil || f.result.Outcome != nil && f.result.Outcome.Err != nil
}

// isGivenUp reports whether the future has lost, or belongs to a coroutine that has.
func (f *Future) isGivenUp() bool {
	for co := f.creator; co != nil && co.block == f.creator.block; co = co.parent {
		if co.future != nil && co.future.isLoser {
			return true
		}
	}
	return f.isLoser
}
