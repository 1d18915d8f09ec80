package replay

import (
	"iter"
	"slices"
)

// A coroutine holds the signals of the results that it has read, and its own result passes them on to its reader.
// A signal is pending while background code holds it, and nothing shows that it has had an effect.

const maxShortPayloadBytes = 256

// heldSignal is a signal that the code has received.
type heldSignal struct {
	// wait is the key of the wait, or that of a block whose waits are unknown.
	wait, name string
	// holder is the background coroutine that has read it last. It is nil if the code of a block has.
	holder *coroutine
	// isHandled means that no trial is needed. hasEffect means that its holder has begun an effect or a reply since.
	isHandled, hasEffect bool
	// isReported means that its holder has published or set attributes since.
	isReported bool
	// isTimed means that its wait had a time limit.
	isTimed bool
	// shortPayload is the payload, if that is short enough for a zero value.
	shortPayload string
}

// heldList is a list of signals, newest first. A coroutine shares it with those that it starts.
type heldList struct {
	signal *heldSignal
	rest   *heldList
}

// before returns the signal that has preceded this one, or nil.
func (l *heldList) before(signal *heldSignal) *heldSignal {
	for ; l != nil && l.rest != nil; l = l.rest {
		if l.signal == signal {
			return l.rest.signal
		}
	}
	return nil
}

// unhandled yields the signals after the last handled one.
func (l *heldList) unhandled() iter.Seq[*heldSignal] {
	return func(yield func(*heldSignal) bool) {
		for ; l != nil && !l.signal.isHandled && yield(l.signal); l = l.rest {
		}
	}
}

func (l *heldList) markHandled() {
	for it := range l.unhandled() {
		it.isHandled = true
	}
}

// cause returns the newest signal that has led to the running code, or nil.
func (co *coroutine) cause() *heldSignal {
	for list := co.held; co != nil; co, list = co.parent, co.inherited {
		if list != nil {
			return list.signal
		}
	}
	return nil
}

// heldSignals returns the signals that a finished future passes on, newest first.
func (f *Future) heldSignals() []*heldSignal {
	switch {
	case f.co != nil && f.result.Outcome != nil:
		return slices.Collect(f.co.held.unhandled())
	case f.hasFailed() || f.result.IsSkipped:
		return nil
	case f.step.lastMain != nil:
		return slices.Collect(f.step.lastMain.held.unhandled())
	case f.Kind() == Race && f.result.Winner >= 0 && f.op.Branches[f.result.Winner].step != nil:
		return f.op.Branches[f.result.Winner].heldSignals()
	}
	if f.held == nil {
		payload := f.result.Payload
		if f.Kind() == Race && f.result.Winner >= 0 {
			payload = f.op.Branches[f.result.Winner].result.Payload
		}
		if len(payload) > maxShortPayloadBytes {
			payload = nil
		}
		for _, it := range f.receipts() {
			f.held = append(f.held, &heldSignal{wait: it.wait, name: it.signal, shortPayload: string(payload)})
		}
		if f.held == nil && f.step.isRevocable() {
			f.held = []*heldSignal{{wait: f.step.key}}
		}
	}
	return f.held
}

func isEmpty(payload string) bool { return payload == "null" || payload == "{}" }

// takeSignals runs whenever a coroutine reads a result. The branches of a race count as one result.
func (co *coroutine) takeSignals(f *Future) {
	for f.race != nil {
		f = f.race
	}
	if f.reader == co {
		return
	}
	r, signals, taken := co.replay, f.heldSignals(), f.takenStep()
	if f.reader = co; len(signals) == 0 {
		return
	}
	if co.taken = taken; co.held != nil && !co.held.signal.isHandled {
		co.taken = nil // Only a single result can go back.
	}
	for _, it := range slices.Backward(signals) {
		it.holder, it.isTimed = nil, it.isTimed || f.hasTimeLimit()
		if co == r.root.block.main {
			it.isHandled = true
			continue
		}
		if co.held = (&heldList{it, co.held}); co.future != nil {
			it.holder = co
		}
	}
	if f.co != nil && f.co.block.block != nil {
		f.co.block.block.holders.delete(f.co)
	}
	if co.future != nil {
		co.block.block.holders.add(co)
		r.clock++
		co.heldAt = r.clock
	}
	if f.step != nil && f.step.position == r.log.position {
		r.turnSignals = co.held
	}
}

// takenStep returns the result that has brought all signals of a future to its first reader, if that can go back.
func (f *Future) takenStep() *Step {
	switch {
	case f.reader != nil:
	case f.co != nil:
		return f.co.taken
	case f.step != nil && f.step.isRevocable() && !f.step.hasActed && f.step.spec.Key == nil:
		return f.step
	}
	return nil
}

func (f *Future) isSleep() bool { return f.Kind().isSleep() }

func (f *Future) hasTimeLimit() bool {
	return f.isTimed || f.op.Spec.TimeoutMs != nil || f.op.Spec.DeadlineMs != nil ||
		slices.ContainsFunc(f.op.Branches, (*Future).isSleep)
}

// noteStep applies a new step to the signals that have led to it.
func (co *coroutine) noteStep(spec *Spec) {
	for list := co.held; co != nil; co, list = co.parent, co.inherited {
		if spec.Kind != Await {
			co.taken = nil
		}
		switch {
		case list == nil:
		case spec.Kind == Await:
			// A watchdog waits again after a signal that has only reset its timer.
			if it := list.signal; isEmpty(it.shortPayload) && it.isTimed && it.name == spec.Target {
				it.isHandled = true
			}
		case spec.Kind.isReport():
			for ; list != nil && !list.signal.isReported; list = list.rest {
				list.signal.isReported = true
			}
		default:
			list.markHandled()
			list.signal.hasEffect, list.rest = true, nil
		}
	}
}

// isMain is true for code that runs in no orbit.Go.
func (co *coroutine) isMain() bool {
	return co == nil || co.future == nil && co.block.owner.isMain()
}

// isListener is true for background code that has neither lost a Select nor returned a value.
func (co *coroutine) isListener() bool { return !co.future.isGivenUp() && !co.hasReturnedValue }

// pendingSignals returns those of a background coroutine, newest first, and the signal before them.
func (co *coroutine) pendingSignals() (pending []*heldSignal, previous *heldSignal) {
	isListener := co.isListener()
	for list := co.held; list != nil; list = list.rest {
		it := list.signal
		if it.holder == co && !it.isHandled && !(it.isReported && isListener) && !co.replay.isListed(it.wait) {
			pending, previous = append(pending, it), nil
		} else if previous == nil {
			previous = it
		}
	}
	return pending, previous
}
