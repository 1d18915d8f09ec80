package replay

// outbox has the entries that the code has caused. They are withheld until the code is blocked and has requested
// every recorded step. Late steps are the exception.
type outbox struct {
	withheld []item
	released []Entry
}

type item struct {
	step  *Step
	entry Entry
}

func (r *Replay) push(step *Step, entry Entry) { r.pushSeen(step, entry, r.seen) }

func (r *Replay) pushSeen(step *Step, entry Entry, seen uint64) {
	if !step.isPast {
		entry.Seen = seen
		r.outbox.withheld = append(r.outbox.withheld, item{step, entry})
	}
}

func (r *Replay) release() {
	// A wait that the code has already left would only consume a signal.
	left := map[*Step]bool{}
	for _, it := range r.outbox.withheld {
		if it.entry.Action == "add" && it.step.spec.Kind == Await && r.open.byKey[it.step.key] == nil {
			left[it.step] = true
		}
		if !left[it.step] {
			r.releaseItem(it)
		}
	}
	r.outbox.withheld = nil
}

func (r *Replay) releaseItem(it item) {
	step, entry := it.step, it.entry
	if entry.Action == "add" {
		if effect := r.unverified.conflictWith(step, r.journal); effect != nil {
			r.diverged(repeatedEffect(step, effect))
		} else if step.retiredConsumer != "" {
			r.diverged(lostSignal(step))
		}
		entry.Spec = step.spec.encode()
	}
	r.rewinds.transcript.onRelease(it)
	r.outbox.released = append(r.outbox.released, entry)
}
