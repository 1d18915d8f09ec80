package replay

import (
	"slices"
	"strings"
)

// The handling of a signal is unfinished until its code returns, or waits again for a signal that it has received
// meanwhile. If the end of a block stops such code, the signal stays consumed, and the node lists it as an open item.

// unhandledSignal is the name of the step that lists a signal. Its input is the key of the wait.
const unhandledSignal = "unhandled_signal"

// receipt is a signal that the code has received. A coroutine shares its receipts with those that it starts.
type receipt struct {
	wait, signal string
	receiver     *coroutine
	// isFollowed means that the receiver has waited for that signal again.
	isFollowed bool
	// hasEffect means that the receiver, or code that it has started, has begun an effect for it.
	hasEffect bool
	// turn is that in which code has first read it, and index the length of the receipt log before that.
	turn, index int
}

// noteFinishedWait indexes a wait by the blocks and branches around it, for a replay that does not enter them.
func (r *Replay) noteFinishedWait(wait *Record) {
	if wait.Seq == 0 || wait.Error != nil || r.journal.returned[wait.Step] {
		return
	}
	if r.lastWaits == nil {
		r.lastWaits = map[string]*Record{}
	}
	for key := wait.Step; key != r.Path && key != ""; key = ParentOf(key) {
		for _, key := range []string{key, withoutInstance(key)} {
			if last := r.lastWaits[key]; last == nil || last.Seq < wait.Seq {
				r.lastWaits[key] = wait
			}
		}
	}
}

// receipts returns the signals that the result of a future brings to its reader.
func (f *Future) receipts() []*receipt {
	isRace := f.Kind() == Race && f.result.Winner >= 0
	switch {
	case f.hasFailed() || f.result.IsSkipped:
		return nil
	case f.co != nil:
		return f.co.ownReceipts()
	case f.Kind() == Await:
		return []*receipt{{wait: f.step.key, signal: f.step.spec.Target}}
	case f.step.lastMain != nil:
		return f.step.lastMain.ownReceipts()
	case isRace && f.op.Branches[f.result.Winner].step != nil:
		return f.op.Branches[f.result.Winner].receipts()
	}
	key := f.step.key
	if isRace {
		key += "." + f.op.Branches[f.result.Winner].op.Name
	}
	if wait := f.replay.lastWaits[key]; wait != nil {
		return []*receipt{{wait: wait.Step, signal: wait.Spec.Target}}
	}
	// A sampled journal may lack the branches of a race.
	if isRace && f.op.Branches[f.result.Winner].Kind() == Await {
		winner, instance := &f.op.Branches[f.result.Winner].op, "1"
		if winner.Key != nil {
			instance = "k" + Hash(*winner.Key)
		}
		return []*receipt{{wait: key + "@" + instance, signal: winner.Spec.Target}}
	}
	return nil
}

func (co *coroutine) ownReceipts() []*receipt {
	return slices.DeleteFunc(slices.Clone(co.receipts), func(it *receipt) bool { return it.receiver != co })
}

func (co *coroutine) receive(f *Future) {
	received := f.receipts()
	for _, it := range received {
		co.finishHandling([]string{it.signal})
	}
	for _, it := range received {
		if it.receiver == nil {
			co.replay.logReceipt(it, co)
		}
		it.receiver = co
		co.receipts = append(slices.Clip(co.receipts), it)
		if co.parent != nil {
			co.replay.backlog.receipts.add(it)
		}
	}
}

// finishHandling drops the receipts of a coroutine that is back at the wait for one of them, and the
// wakeups that have followed that one.
func (co *coroutine) finishHandling(awaited []string) {
	for _, it := range co.receipts {
		if slices.Contains(awaited, it.signal) {
			it.isFollowed = it.isFollowed || it.receiver == co
			co.receipts = nil
			co.wakeups = filter(co.wakeups, func(w *wakeup) bool { return w.outlasts(it) })
		}
	}
}

// signalsOf returns the names of the signals for which unread futures have waited.
func signalsOf(futures []*Future) (names []string) {
	for _, f := range futures {
		var signals []string
		switch {
		case f.isRead:
		case f.co != nil:
			signals = f.co.signals
		case f.Kind() == Await:
			names = append(names, f.op.Spec.Target)
		case f.Kind() == Race:
			names = append(names, signalsOf(f.op.Branches)...)
		case f.step != nil:
			signals = f.step.signals
		}
		for _, signal := range signals {
			name, _, _ := strings.Cut(signal, " ")
			names = append(names, name)
		}
	}
	return names
}

// coroutinesIn returns the code that still runs inside a block.
func coroutinesIn(step *Step) []*coroutine {
	if step.block == nil {
		return nil
	}
	all := step.block.coroutines.sorted()
	for _, inner := range step.block.open.sorted() {
		all = append(all, coroutinesIn(inner)...)
	}
	return all
}

// unfinished returns the signals of an ending block that the coroutine still handles.
func (co *coroutine) unfinished(ending *Step) []*receipt {
	if co.block.isOver() {
		return nil
	}
	awaited := signalsOf(co.awaited)
	co.finishHandling(awaited)
	isListener := len(awaited) > 0 || len(co.ownReceipts()) > 0
	receipts := filter(co.receipts, func(it *receipt) bool {
		return co.worksFor(it.receiver) && (it.receiver != ending.block.main || !isListener)
	})
	// What the ending code has started for its own signal is a background loop, unless it dispatches signals.
	isListed := func(it *receipt) bool {
		return it.receiver.block.isInside(ending) && (it.receiver != ending.block.main || it.isFollowed)
	}
	for _, w := range co.wakeups {
		if items := filter(w.dispatched(co.replay.receiptLog), isListed); len(items) > 0 {
			isOfListener := func(it *receipt) bool { return it.isInBackground() && it.receiver != co }
			receipts = slices.Concat(receipts, items, filter(co.replay.backlog.receipts.sorted(), isOfListener))
		}
	}
	return filter(receipts, isListed)
}

// noteCancel remembers the signals whose handling the code of a block is about to cancel. The end lists them if the
// code returns before it blocks again. That is the mark of a deferred Cancel, which the stack does not show.
func (co *coroutine) noteCancel(f *Future) {
	hasCode := f.co != nil || f.step != nil && f.step.block != nil
	if !co.replay.definition.HasSignals || co.future != nil || !hasCode || f.finished > 0 || f.isCancelled {
		return
	}
	isStopped := func(other *coroutine) bool {
		return f.co != nil && other.descendsFrom(f.co) || f.step != nil && other.block.isInside(f.step)
	}
	for _, handler := range filter(coroutinesIn(co.block), isStopped) {
		for _, it := range handler.unfinished(co.block) {
			// The node returns or lists the signals that a stopped block has taken itself.
			if it.receiver.block == co.block || !isStopped(it.receiver) {
				co.cancelled = append(co.cancelled, it.wait)
			}
		}
	}
}

// outerFuture returns the future through which the result of the coroutine reaches its parent.
func (co *coroutine) outerFuture() *Future {
	f := co.future
	for block := co.block; f == nil; block = block.parent {
		f = block.future
	}
	for f.race != nil {
		f = f.race
	}
	return f
}

// worksFor is false for code that the origin has given up, or that only waits on its behalf.
func (co *coroutine) worksFor(origin *coroutine) bool {
	onlyWaits := co != origin && !co.hasActed
	for ; co != origin && co.parent != nil; co = co.parent {
		f := co.outerFuture()
		if f.isLoser {
			return false
		}
		onlyWaits = onlyWaits && slices.Contains(f.waiters, co.parent)
	}
	return !onlyWaits
}

// listUnfinished precedes the entry that returns from a block, or continues as new.
func (r *Replay) listUnfinished(ending *Step) {
	if r.isTrial || ending.isPast {
		return
	}
	var waits []string
	if !ending.isOver() {
		waits = ending.block.main.cancelled
	}
	for _, co := range coroutinesIn(ending) {
		for _, it := range co.unfinished(ending) {
			waits = append(waits, it.wait)
		}
	}
	for _, wait := range slices.Sorted(slices.Values(waits)) {
		if r.markListed(wait) {
			step, entry := r.ownStep(ending.key, unhandledSignal, Value, wait)
			r.push(newStep(step.key, step.spec, ending), entry)
		}
	}
}

// list lists the signal of a wait, ahead of all withheld entries.
func (r *Replay) list(scope, wait string) {
	if r.markListed(wait) {
		r.releaseOwn(scope, unhandledSignal, Value, wait)
	}
}

// noteListed finds the signals that the journal lists.
func (r *Replay) noteListed() {
	r.listed = map[string]bool{}
	for _, record := range r.records {
		if _, hash, ok := strings.Cut(record.Step, "."+unhandledSignal+"@u"); ok {
			r.listed[hash] = true
		}
	}
}

func (r *Replay) isListed(wait string) bool { return len(r.listed) > 0 && r.listed[Hash(wait)] }

// markListed is false if the signal is listed already.
func (r *Replay) markListed(wait string) bool {
	isNew := !r.isListed(wait)
	r.listed[Hash(wait)] = true
	return isNew
}
