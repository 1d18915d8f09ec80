package replay

import (
	"iter"
	"slices"
)

// Nothing shows which signals are in the queue of a consumer. So if woken code is stopped while it is not idle, the
// whole backlog is listed: the signals that background code has received, in any block, since all of it was last idle.

// backlog is the state from which a stop lists signals.
type backlog struct {
	receipts set[*receipt]
	// active has the coroutines that have run since they were last found idle.
	active set[*coroutine]
	// dropped maps the waits that are to be listed to the block of the stopped code.
	dropped map[string]*Step
	// stopped has the code that is yet to be probed, and probedSteps the cost of the probes so far.
	stopped     []*stoppedCode
	probedSteps int
	// recordedPosition is that of the result after which the code has last requested a recorded step.
	recordedPosition uint64
}

func (b *backlog) drop(it *receipt, stopped *coroutine) {
	if b.dropped == nil {
		b.dropped = map[string]*Step{}
	}
	b.dropped[it.wait] = stopped.block
}

// noteRun follows each run of a coroutine. The code of a block may be a listener too, but does not count as busy.
// Its signals therefore enter the backlog again whenever it may have queued them.
func (b *backlog) noteRun(co *coroutine) {
	if co.parent == nil || len(co.receipts)+len(co.wakeups) == 0 {
		return
	}
	b.active.add(co)
	for _, it := range co.receipts {
		if it.receiver == co {
			b.receipts.add(it)
		}
	}
}

// clearIfIdle ends a turn.
func (b *backlog) clearIfIdle() {
	for co := range b.active.order {
		if !co.isIdle() {
			return
		}
		b.active.delete(co)
	}
	b.receipts = set[*receipt]{}
}

func (co *coroutine) isIdle() bool {
	if co.isDone {
		return co.isKilled || len(co.wakeups) == 0 || !co.hasUnreadResult()
	}
	awaited := signalsOf(co.awaited)
	for _, it := range co.receipts {
		if slices.Contains(awaited, it.signal) {
			return !slices.ContainsFunc(co.wakeups, func(w *wakeup) bool { return w.outlasts(it) })
		}
	}
	for range co.openWakeups() {
		return false
	}
	return !slices.ContainsFunc(co.receipts, (*receipt).isInBackground)
}

// hasUnreadResult is true for ended code whose wakeups may still pass to its reader, or to the next iteration.
func (co *coroutine) hasUnreadResult() bool {
	if co.future == nil && co.block.isIteration() && co.block.parent.lastMain != co {
		return false
	}
	f := co.outerFuture()
	return !f.isRead && !f.isCancelled && f.creator.block.block != nil
}

// openWakeups yields the wakeups that the coroutine works on, each with its consumer: this code, or an ancestor.
func (co *coroutine) openWakeups() iter.Seq2[*coroutine, *wakeup] {
	return func(yield func(*coroutine, *wakeup) bool) {
		for _, w := range co.wakeups {
			if !yield(co, w) {
				return
			}
		}
		for heir := co; heir != nil; heir = heir.parent {
			for _, w := range heir.parentWakeups {
				if slices.Contains(co.receipts, w.receipts[0]) && !yield(heir.parent, w) {
					return
				}
			}
		}
	}
}

func (r *Replay) mayHaveBacklog() bool { return !r.isTrial && (r.hasWakeups || len(r.receiptLog) > 0) }

// dropBacklogIn runs when a block ends or is stopped.
func (r *Replay) dropBacklogIn(step *Step) {
	if !r.mayHaveBacklog() {
		return
	}
	stopper := r.current
	if main := step.block.main; main != nil && main.isDone {
		stopper = main
	} else if stopper == nil {
		stopper = step.owner
	}
	// A consumer in a repeat has no coroutine between two iterations.
	if last := step.lastMain; last != nil && last.isDone && step.block.open.has(last.block) {
		last.dropBacklog(stopper)
	}
	for _, co := range coroutinesIn(step) {
		co.dropBacklog(stopper)
	}
}

// dropBacklogOf runs when the code cancels a background coroutine.
func (r *Replay) dropBacklogOf(cancelled *coroutine) {
	if !r.mayHaveBacklog() {
		return
	}
	for _, co := range coroutinesIn(cancelled.block) {
		if co.descendsFrom(cancelled) {
			co.dropBacklog(r.current)
		}
	}
}

// dropBacklog has the backlog listed if this code is at work for a wakeup. A consumer may stop its own tasks, such as
// a heartbeat or an item with a time limit.
func (co *coroutine) dropBacklog(stopper *coroutine) {
	b := &co.replay.backlog
	co.finishHandling(signalsOf(co.awaited))
	co.noteStopped(stopper)
	for consumer, w := range co.openWakeups() {
		if consumer != co && (stopper.descendsFrom(consumer) || !co.worksFor(consumer)) {
			continue
		}
		mayBeQueued := func(it *receipt) bool { return it.mayBeQueued(consumer, stopper) }
		// If the main code has woken it, it has a listener's item only once it has taken a further one.
		later := co.replay.receiptLog[min(w.logged, w.passed):w.passed]
		if !slices.ContainsFunc(w.receipts, mayBeQueued) && !slices.ContainsFunc(later, mayBeQueued) {
			continue
		}
		for _, it := range filter(slices.Concat(w.receipts, b.receipts.sorted()), mayBeQueued) {
			b.drop(it, co)
		}
	}
}

func (it *receipt) mayBeQueued(consumer, stopper *coroutine) bool {
	return it.receiver != consumer && !it.receiver.isMainAround(consumer) && !it.receiver.isMainAround(stopper)
}

// isMainAround is true for the code of a block that contains the other coroutine.
func (co *coroutine) isMainAround(other *coroutine) bool {
	return co.future == nil && other != nil && other.block.isInside(co.block)
}

// listDropped lists in the function's own scope, because the node ignores a step in a block that it has stopped.
// It waits for the result of a failed block: if the function fails too, a redrive continues the consumer.
func (r *Replay) listDropped() {
	r.dropQueued()
	var waits []string
	for wait, block := range r.backlog.dropped {
		if !r.isFailing(block) {
			waits = append(waits, wait)
			delete(r.backlog.dropped, wait)
		}
	}
	slices.Sort(waits)
	for _, wait := range waits {
		r.list(r.Path, wait)
	}
}

// isFailing is true if the block or one around it has failed, and no code has got that failure.
func (r *Replay) isFailing(block *Step) bool {
	for ; block != nil; block = block.parent {
		if block.hasFailed && (block == r.root || r.open.byKey[block.key] == block) {
			return true
		}
	}
	return false
}
