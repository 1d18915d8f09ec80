package replay

import (
	"hash/maphash"
	"runtime"
	"slices"
)

// Code that a handler wakes in WaitUntil also handles that signal, like the consumer of a queue. It is idle when it
// blocks in that WaitUntil again.

// place identifies a call of WaitUntil by its whole stack, because a queue and a lock may share a helper function.
type place uint64

var placeSeed = maphash.MakeSeed()

func currentPlace() place {
	var stack [64]uintptr
	runtime.Callers(2, stack[:])
	return place(maphash.Comparable(placeSeed, stack))
}

// wakeup is the handling that a coroutine has taken on in a WaitUntil.
type wakeup struct {
	place    place
	receipts []*receipt
	turn     int
	// previous is the handling that the coroutine had before.
	previous *handling
	// logged is the length of the receipt log at its begin, and passed when the code last found the condition true
	// without blocking.
	logged, passed int
	// isAtLoopStart means that its place precedes the code's own waits. hasEffect means that an effect has followed.
	isAtLoopStart, hasEffect bool
}

// outlasts is true if a further wait for this signal is part of the wakeup's item, as an approval is. Otherwise that
// wait shows a listener, which the wakeup has only let through a lock or a gate.
func (w *wakeup) outlasts(it *receipt) bool {
	return w.turn < it.turn || w.isAtLoopStart && w.hasEffect
}

// consumer is the part of a coroutine that the next iteration of a repeat continues.
type consumer struct {
	// wakeups has the unfinished ones, oldest first, and parentWakeups those that its parent had at its start.
	wakeups, parentWakeups []*wakeup
	firstPlace             place
	// startsWithCondition means that it had no signal of its own when it first reached firstPlace.
	startsWithCondition bool
	// checked is the length of the receipt log at its start, or when it was last at firstPlace.
	checked int
	// hasSlept means that it has slept on its own, as a poll does, and no listener has woken it since.
	hasSlept bool
	// hasPassed means that it has found its first condition true without a wakeup, and has not been idle since.
	hasPassed bool
	// actsFirst means that it has begun an action before any wait for a signal.
	actsFirst bool
	// startedAt is the length of the receipt log at its start, and idleAt when it last came back to an empty queue.
	startedAt, idleAt int
}

// logReceipt omits the signals of the main code until a queue can have them, so that a long loop keeps none.
func (r *Replay) logReceipt(it *receipt, receiver *coroutine) {
	it.turn = r.turn
	it.index = len(r.receiptLog)
	if r.hasWakeups || !receiver.isMain() || receiver.parent != nil && !r.definition.HasIsolatedBlocks {
		r.receiptLog = append(r.receiptLog, it)
	}
}

// allReceipts adds the signals of its wakeups to those that it has received or inherited.
func (co *coroutine) allReceipts() []*receipt {
	all := co.receipts
	for _, w := range co.wakeups {
		all = slices.Concat(all, w.receipts)
	}
	return all
}

// noteCauses records the signals of code that has run in this turn, and so may have made a condition true.
func (r *Replay) noteCauses(co *coroutine) {
	for _, it := range co.allReceipts() {
		r.causes.add(it)
	}
}

func (it *receipt) isInBackground() bool { return !it.receiver.isMain() }
func (w *wakeup) isInBackground() bool   { return w.receipts[0].isInBackground() }

// hasOwnWork is true for a poll and for a handler. They may wait for a lock, which passes on no signal.
func (co *coroutine) hasOwnWork() bool {
	return co.hasSlept || slices.ContainsFunc(co.receipts, (*receipt).isInBackground)
}

// onPass runs when a condition is true at once. A consumer that was busy may then take a signal that never woke it.
func (co *coroutine) onPass(at place) {
	log := co.replay.receiptLog
	for owner := co; owner != nil; owner = owner.parent {
		for _, w := range owner.wakeups {
			if w.place == at {
				w.passed = len(log)
			}
		}
	}
	if at != co.firstPlace {
		return
	}
	co.hasPassed = co.hasPassed || !slices.ContainsFunc(co.wakeups, (*wakeup).isInBackground)
	isOpen := func(it *receipt) bool { return it.isInBackground() && !(co.startsWithCondition && it.receiver == co) }
	if !co.hasSlept && !slices.ContainsFunc(co.allReceipts(), isOpen) {
		isQueued := func(it *receipt) bool { return it.isInBackground() && !it.hasEffect }
		if queued := filter(log[co.checked:], isQueued); len(queued) > 0 {
			co.takeOn(at, queued)
		}
	}
	co.checked = len(log)
}

// onBlock finishes the wakeup at this place and all later ones, also in the code that has started this coroutine.
func (co *coroutine) onBlock(at place) {
	co.replay.noteCauses(co)
	if co.hasPassed && at == co.firstPlace {
		co.noteIdle()
	}
	for owner := co; owner != nil; owner = owner.parent {
		index := slices.IndexFunc(owner.wakeups, func(w *wakeup) bool { return w.place == at })
		if index < 0 {
			continue
		}
		finished := owner.wakeups[index]
		owner.wakeups = owner.wakeups[:index:index]
		if index == 0 {
			owner.noteIdle()
		}
		isOlder := func(it *receipt) bool { return it.turn <= finished.turn && !slices.Contains(finished.receipts, it) }
		for heir := co; heir != owner.parent; heir = heir.parent {
			heir.receipts, heir.handling = filter(heir.receipts, isOlder), finished.previous
		}
	}
}

// noteIdle also applies to the code that waits for this coroutine.
func (co *coroutine) noteIdle() {
	co.hasPassed, co.idleAt = false, len(co.replay.receiptLog)
	if co.parent != nil && slices.Contains(co.outerFuture().waiters, co.parent) {
		co.parent.noteIdle()
	}
}

// passOnHandling runs when the code of a block has ended after a wakeup. An end then waits for the block's result.
func (co *coroutine) passOnHandling() {
	if co.future == nil && len(co.wakeups) > 0 && co.block.parent != nil {
		if co.block.handling = co.handling; co.block.parent.spec.Kind == Race {
			co.block.parent.handling = co.handling
		}
	}
}

// onWake runs when a condition has become true, for which the code has waited since this turn.
func (co *coroutine) onWake(at place, since int) {
	causes := co.replay.causes.sorted()
	if co.hasOwnWork() {
		causes = filter(causes, func(it *receipt) bool { return it.turn > since })
	}
	co.takeOn(at, causes)
	if at == co.firstPlace {
		co.checked = len(co.replay.receiptLog)
	}
}

// takeWakeups runs when the code reads a result, because a helper or a block may have waited on its behalf.
func (co *coroutine) takeWakeups(f *Future) {
	for f.Kind() == Race && f.result.Winner >= 0 {
		f = f.op.Branches[f.result.Winner]
	}
	helper := f.co
	if f.step != nil {
		helper = f.step.lastMain
	}
	if helper == nil {
		return
	}
	for _, w := range helper.wakeups {
		co.takeOn(w.place, w.receipts)
	}
}

// takeOn begins a wakeup. The code of a block takes on no signal of its own listeners, because it ends that block.
func (co *coroutine) takeOn(at place, receipts []*receipt) {
	own := co.allReceipts()
	for _, w := range co.wakeups {
		if w.place == at && w.isInBackground() {
			w.passed = len(co.replay.receiptLog)
			return
		}
	}
	receipts = filter(receipts, func(it *receipt) bool {
		isOwnListener := co.future == nil && it.receiver.block.isInside(co.block)
		return !isOwnListener && it.receiver != co && !slices.Contains(own, it)
	})
	if background := filter(receipts, (*receipt).isInBackground); len(background) > 0 {
		receipts = background
	} else if len(receipts) == 0 || len(own) > len(co.receipts) {
		return
	}
	w := &wakeup{
		place: at, receipts: receipts, turn: co.replay.turn, previous: co.handling, logged: len(co.replay.receiptLog),
		isAtLoopStart: at == co.firstPlace && co.startsWithCondition,
	}
	co.wakeups, co.replay.hasWakeups = append(slices.Clip(co.wakeups), w), true
	co.hasSlept = co.hasSlept && !w.isInBackground()
	if newest := receipts[len(receipts)-1]; newest.isInBackground() || !co.hasOwnWork() {
		co.handling = &handling{listener: newest.receiver, consumer: co}
	}
}

// dispatched returns the signals with which the code of a block has woken the consumer, and the later ones of those
// names. The backlog exempts them.
func (w *wakeup) dispatched(log []*receipt) []*receipt {
	first := filter(w.receipts, func(it *receipt) bool { return it.receiver.future == nil })
	if len(first) == 0 {
		return nil
	}
	return slices.Concat(first, filter(log[first[0].index:], func(later *receipt) bool {
		return slices.ContainsFunc(first, func(it *receipt) bool { return it.signal == later.signal })
	}))
}

// filter returns a new slice with the matching items.
func filter[T any](items []T, matches func(T) bool) (matching []T) {
	for _, it := range items {
		if matches(it) {
			matching = append(matching, it)
		}
	}
	return matching
}
