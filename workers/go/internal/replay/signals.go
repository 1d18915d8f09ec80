package replay

import (
	"cmp"
	"slices"
)

// The node returns the signals of the results after an entry's seen. It cannot know of a delivered result that no code
// has read, so those are cancelled here. A replay needs no record of that choice: the step then has the result
// STEP_CANCELLED, which no code reads either. If code has received the signal, a rewind follows.

// noteRequest tells the blocks and coroutines around a new step what it does.
func (r *Replay) noteRequest(step *Step) {
	kind := step.spec.Kind
	if !r.definition.HasSignals || kind != Await && !kind.isAction() {
		return
	}
	noteKeeper(step)
	note := func(hasActed *bool, signals *[]string) {
		if kind != Await {
			*hasActed = true
		} else if signal := step.spec.signal(); !slices.Contains(*signals, signal) && len(*signals) < maxNotedSignals {
			*signals = append(*signals, signal)
		}
	}
	for block := step; block.parent != nil; block = block.parent {
		note(&block.hasActed, &block.signals)
	}
	for co := step.owner; co != nil; co = co.parent {
		note(&co.hasActed, &co.signals)
		co.actsFirst = co.actsFirst || len(co.signals) == 0
		for _, w := range co.wakeups {
			w.hasEffect = w.hasEffect || kind.isEffect()
		}
	}
	step.owner.noteStep(&step.spec)
	for _, it := range step.receipts {
		it.hasEffect = it.hasEffect || kind.isEffect() && step.owner.descendsFrom(it.receiver)
	}
	if kind == Await {
		r.noteWait(step.key)
	}
}

// maxNotedSignals bounds the list of a loop that waits for ever new correlation keys.
const maxNotedSignals = 32

// replaceLosers cancels the futures that have lost a Select, and would take the signal of a new wait.
func (r *Replay) replaceLosers(co *coroutine, wait *Spec) {
	for block := co.block; block != nil; block = block.parent {
		for _, f := range block.block.losers.sorted() {
			var isRival bool
			if f.co != nil {
				isRival = !f.co.hasActed && slices.Contains(f.co.signals, wait.signal()) && !co.descendsFrom(f.co)
			} else {
				isRival = !f.step.hasActed && slices.Contains(f.step.signals, wait.signal()) &&
					!co.block.isInside(f.step)
			}
			if isRival {
				f.cancel()
			}
		}
	}
}

// returnUnread precedes the entry that ends or cancels a block.
func (r *Replay) returnUnread(step *Step) {
	if step.block == nil || !r.definition.HasSignals {
		return
	}
	for _, it := range r.unreadResults(step.block) {
		if it.helper != nil {
			r.revokeHelper(it.helper)
		} else {
			r.revoke(it.step)
		}
	}
	for _, inner := range step.block.open.sorted() {
		r.returnUnread(inner)
		r.cancelLosers(inner)
	}
}

// unreadResult is a finished step, and the helper that holds its result, if there is one.
type unreadResult struct {
	step   *Step
	helper *Future
}

// unreadResults is in history order, because a rewind changes which results the code has received.
func (r *Replay) unreadResults(b *block) (results []unreadResult) {
	for _, f := range b.unread.sorted() {
		if f.co != nil && f.co.taken != nil {
			results = append(results, unreadResult{f.co.taken, f})
		} else if f.co == nil && f.step.isDelivered {
			results = append(results, unreadResult{step: f.step})
		}
	}
	for _, inner := range b.open.sorted() {
		// An inserted wait can have moved seen past a result that is still queued.
		isLeft := inner.isWithheld || inner.result != nil && inner.result.Seq < r.seen
		// An omitted signal goes back with the step that was stopped for it.
		if isLeft && (!r.journal.returned[inner.key] || r.journal.stopped[inner.key]) {
			results = append(results, unreadResult{step: inner})
		}
	}
	results = slices.DeleteFunc(results, func(it unreadResult) bool { return !it.step.isRevocable() })
	slices.SortStableFunc(results, func(x, y unreadResult) int {
		return cmp.Compare(x.step.result.Seq, y.step.result.Seq)
	})
	return results
}

// cancelLosers precedes the entry that stops a block. A loser can take a signal while an action of its block is being
// sent, and the stop would not return that.
func (r *Replay) cancelLosers(step *Step) {
	// The result of a direct step would close a race.
	if step.block == nil || !r.definition.HasSignals || step.spec.Kind == Race {
		return
	}
	for _, inner := range step.block.open.sorted() {
		if inner.spec.Kind == Await && inner.spec.Key == nil && inner.future.isGivenUp() {
			r.stop(inner)
		}
	}
}

// cancelWaits precedes the entry that fails a block. The node returns no signal for that entry, although a wait can
// take one until it is applied. A redrive reopens a cancelled wait, but no cancelled block.
func (r *Replay) cancelWaits(step *Step) {
	if step.block == nil || !r.definition.HasSignals {
		return
	}
	for _, f := range step.block.unread.sorted() {
		if f.co != nil {
			if f.isLoser && f.co.taken != nil && f.co.taken.spec.Kind == Await {
				r.revokeHelper(f)
			}
		} else if f.Kind() == Await && f.step.isDelivered {
			r.revoke(f.step)
		}
	}
	for _, inner := range step.block.open.sorted() {
		// The result of a direct step would close a race.
		if inner.spec.Kind == Await && step.spec.Kind != Race {
			r.stop(inner)
		}
		r.cancelWaits(inner)
	}
}

// mayRevoke is false while later steps are recorded. Entries are applied in order, so the result stands.
func (r *Replay) mayRevoke(step *Step) bool {
	return step.isRevocable() && step.parent.block != nil && !step.parent.isPast && r.journal.isReplayed() &&
		!r.rewinds.kept[step.key]
}

// revoke takes back a result that no code has read. The step then waits for its second result.
func (r *Replay) revoke(step *Step) {
	if !r.mayRevoke(step) {
		return
	}
	if step.isDelivered {
		r.add(step)
		step.future.finished = 0
	}
	r.takeBack(stop{step: step})
}

// takeBack has the node return the signal of a revocable result.
func (r *Replay) takeBack(it stop) {
	r.noteStop(it)
	step := it.step
	seen := min(r.seen, step.result.Seq-1)
	step.result, step.isDelivered, step.isWithheld, step.isStopping = nil, false, false, true
	// The entries of a step that was finished when the replay began would be dropped.
	subject := step
	if step.isPast {
		subject = step.parent
	}
	r.pushSeen(subject, Entry{Action: "cancel", Step: step.key}, seen)
}
