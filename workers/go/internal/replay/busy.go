package replay

import (
	"maps"
	"slices"
)

// A consumer that has never had to wait for its queue has no wakeup, and looks like any other background code. If such
// code is stopped, probes show whether signals have given it work.

// maxProbedSteps bounds the probes of an activation, so that a loop stays linear. The function's end has as many again.
const maxProbedSteps = 100_000

// stoppedCode is a coroutine that was stopped while it was not idle.
type stoppedCode struct {
	co, stopper *coroutine
	// position is that of the last result before the stop.
	position uint64
	// signals has those of the run since it was last idle.
	signals []*receipt
}

// identity is the same in every replay, and for all iterations of a repeat.
func (co *coroutine) identity() string {
	if co.future == nil && co.block.isIteration() {
		return co.block.parent.key
	}
	return co.path
}

// mayBeInItem is false for code at its first condition, for a listener at its wait, and for code that waits for those.
func (co *coroutine) mayBeInItem() bool {
	if co.parent == nil || co.isKilled {
		return false
	}
	var helpers []*coroutine
	for _, f := range co.awaited {
		if f.co != nil && !f.co.isDone && f.co.parent == co {
			helpers = append(helpers, f.co)
		} else if f.step != nil && f.step.owner == co {
			helpers = append(helpers, coroutinesIn(f.step)...)
		}
	}
	switch {
	case co.hasPassed || slices.ContainsFunc(helpers, (*coroutine).mayBeInItem):
		return true
	case len(signalsOf(co.awaited)) > 0:
		return co.actsFirst
	case len(co.awaited) == 0:
		return co.isDone
	}
	return len(helpers) == 0
}

// noteStopped follows the stop of a coroutine. It leaves out the tasks of a woken consumer, which have its backlog.
func (co *coroutine) noteStopped(stopper *coroutine) {
	r := co.replay
	if received := r.receiptLog[co.idleAt:]; len(received) > 0 && co.mayBeInItem() &&
		(len(co.parentWakeups) == 0 || co.parent.isMain()) {
		r.backlog.stopped = append(r.backlog.stopped, &stoppedCode{co, stopper, r.log.position, received})
	}
}

// mayHold is true for a signal that is not listed yet, and that other background code may have queued.
func (c *stoppedCode) mayHold(it *receipt) bool {
	r := c.co.replay
	// A handler has no signals from before the one that has started it.
	isOlder := func(own *receipt) bool { return own.receiver == it.receiver && own.index >= it.index }
	return it.mayBeQueued(c.co, c.stopper) && !it.isOfMainCode(c.co) && !slices.ContainsFunc(c.co.receipts, isOlder) &&
		r.backlog.dropped[it.wait] == nil && !r.isListed(it.wait)
}

// isOfMainCode is true if the receiver is a block that the main code has awaited, or an earlier iteration around co.
func (it *receipt) isOfMainCode(co *coroutine) bool {
	block := it.receiver.block
	return !it.isInBackground() && (it.receiver.parent == nil || it.receiver.outerFuture().isRead ||
		block.isIteration() && co.block.isInside(block.parent))
}

// dropQueued has the signals of the stopped code listed. A replay leaves out the stops that a recorded step follows,
// because the worker that has added that step has reviewed them.
func (r *Replay) dropQueued() {
	if r.HasEnded() {
		r.backlog.probedSteps = 0
	}
	for _, code := range slices.Backward(r.backlog.stopped) {
		if code.position <= r.backlog.recordedPosition && !code.co.block.isInFailed() {
			continue
		}
		for _, it := range code.backlog() {
			r.backlog.drop(it, code.co)
		}
	}
	r.backlog.stopped = nil
}

func (s *Step) isInFailed() bool { return s != nil && (s.hasFailed || s.parent.isInFailed()) }

// backlog returns the signals of each name without which the code would have had less work. In doubt, it returns all.
func (c *stoppedCode) backlog() (held []*receipt) {
	queued := filter(c.signals, c.mayHold)
	if len(queued) == 0 {
		return nil
	}
	base := c.probe(nil)
	if base == nil || c.co.hasPassed && !base.hasFinishedItem {
		return queued
	}
	byName := map[string][]*receipt{}
	for _, it := range queued {
		byName[it.signal] = append(byName[it.signal], it)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		signals, finite := byName[name], base.finiteWork(name)
		if len(finite) == 0 {
			continue
		}
		other := c.probe(signals)
		// A block without a condition is one item of the code that has started it for a signal.
		if other != nil && !other.hasStarted && c.co.future == nil && !base.hasCondition {
			signals = filter(signals, func(it *receipt) bool { return it.index >= c.co.startedAt })
			other = c.probe(signals)
		}
		// The inputs do not count, because a setting may change those.
		isRarer := func(key work) bool { return other.actions[key].count < base.actions[key].count }
		if other == nil || slices.ContainsFunc(finite, isRarer) {
			held = append(held, signals...)
		}
	}
	return held
}
