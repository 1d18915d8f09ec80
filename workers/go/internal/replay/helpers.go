package replay

import (
	"reflect"
	"slices"
)

// A coroutine holds the signals of the results that it has read, until it begins a step with an effect. Its own result
// passes them on to its reader. A helper is a finished background coroutine whose result no code has read. Unless it
// is a listener, its signals go back to the buffer if that is safe, and are listed at the end of its block otherwise.

// heldSignal is a signal that has had no effect yet.
type heldSignal struct {
	// wait is empty for the signals of a block whose waits are unknown.
	wait string
	// zeroType is the type of the payload, if that is a zero value.
	zeroType reflect.Type
	// isShared means that the code of a block has read the same result as the holder.
	isShared bool
}

// heldSignals returns the signals that a finished future passes on.
func (f *Future) heldSignals() []*heldSignal {
	switch {
	case f.co != nil && f.result.Outcome != nil:
		return f.co.held
	case f.hasFailed() || f.result.IsSkipped:
		return nil
	case f.step.lastMain != nil:
		return f.step.lastMain.held
	case f.Kind() == Race && f.result.Winner >= 0 && f.op.Branches[f.result.Winner].step != nil:
		return f.op.Branches[f.result.Winner].heldSignals()
	}
	if f.held == nil {
		for _, it := range f.receipts() {
			f.held = append(f.held, &heldSignal{wait: it.wait})
		}
	}
	return f.held
}

// takeSignals runs whenever a coroutine reads a result. The branches of a race count as one result.
func (co *coroutine) takeSignals(f *Future) {
	for f.race != nil {
		f = f.race
	}
	if block := f.creator.block.block; block != nil {
		block.helpers.delete(f)
	}
	if f.reader == nil {
		if f.reader = co; co != co.replay.root.block.main {
			co.hold(f)
		}
	} else if co.future == nil && !co.descendsFrom(f.reader) {
		for _, it := range f.heldSignals() {
			it.isShared = true
		}
	}
}

func (co *coroutine) hold(f *Future) {
	held := f.heldSignals()
	var taken *Step
	if f.co != nil {
		taken = f.co.taken
	} else if !f.hasFailed() && f.step.isRevocable() && !f.step.hasActed {
		if taken = f.step; len(held) == 0 {
			held = []*heldSignal{{}}
		}
	}
	if len(held) == 0 {
		return
	}
	if co.taken = taken; len(co.held) > 0 {
		co.taken = nil // Only a single result can go back.
	}
	co.held = append(co.held, held...)
}

// noteAction runs when a coroutine, or one that it has started, begins an action.
func (co *coroutine) noteAction(kind Kind) {
	if co.taken = nil; !kind.isReport() {
		co.held = nil
	}
}

// NotePayload notes the decoded signal of a wait. A helper that returns it is no listener, even if it is zero.
func (f *Future) NotePayload(payload any) {
	value := reflect.ValueOf(payload)
	if !value.IsValid() || !value.IsZero() || value.Type().Size() == 0 {
		return
	}
	for ; f != nil; f = f.race {
		for _, it := range f.held {
			it.zeroType = value.Type()
		}
	}
}

// unusedSignals returns the signals that would vanish with the result of a helper. One that returns zero is a listener.
func (f *Future) unusedSignals() []*heldSignal {
	outcome := f.result.Outcome
	if outcome == nil {
		return nil
	}
	isZero := outcome.Err == nil && (outcome.Value == nil || reflect.ValueOf(outcome.Value).IsZero())
	return slices.DeleteFunc(slices.Clone(f.co.held), func(it *heldSignal) bool {
		return it.isShared || isZero && (it.zeroType == nil || it.zeroType != reflect.TypeOf(outcome.Value))
	})
}

// mayRevokeHelper reports whether the signal of an unread coroutine can go back.
func (r *Replay) mayRevokeHelper(f *Future) bool {
	co := f.co
	if f.finished == 0 || co.taken == nil || co.held[0].isShared || !r.mayRevoke(co.taken) {
		return false
	}
	return f.isLoser && !co.hasActed || !f.hasFailed() && len(f.waiters) == 0 && len(f.unusedSignals()) > 0
}

// revokeHelper gives back the signal of a helper, and reports whether it could.
func (r *Replay) revokeHelper(f *Future) bool {
	if !r.mayRevokeHelper(f) {
		return false
	}
	r.takeBack(f.co.taken)
	f.co.taken, f.co.held = nil, nil
	return true
}

// strandedIn returns the waits whose signals the helpers in a block hold, and that the end of ending does not return.
func (r *Replay) strandedIn(step, ending *Step) (waits []string) {
	// The node returns or lists the signals of a stopped block that has no action.
	if step.block == nil || step.isOver() || step != ending && !step.hasActed {
		return nil
	}
	for _, f := range step.block.helpers.sorted() {
		if step.block.unread.has(f) && r.mayRevokeHelper(f) {
			continue
		}
		for _, it := range f.unusedSignals() {
			if it.wait != "" && !r.isListed(it.wait, step) {
				waits = append(waits, it.wait)
			}
		}
	}
	for _, inner := range step.block.open.sorted() {
		waits = append(waits, r.strandedIn(inner, ending)...)
	}
	return waits
}

// isListed reports whether the journal lists the signal of a wait, in this block or in one around it.
func (r *Replay) isListed(wait string, block *Step) bool {
	for block != nil && r.journal.own[ownKey(block.key, unhandledSignal, wait)] == nil {
		block = block.parent
	}
	return block != nil
}
