package replay

import "maps"

// The journal keeps the result of a wait whose signal has gone back with a block around it. A replay omits that result.

// returnedSignal is the name of the step that marks such a wait. It stands beside the stopped block, and its instance
// has the hash of the wait's key.
const returnedSignal = "returned_signal"

// recordOmission has later replays omit the signals that a rewind has omitted, unless the journal shows them anyway.
func (r *Replay) recordOmission(waits []string, it stop) {
	// A wait has the result STEP_CANCELLED, and a test enters no finished block.
	if it.step.spec.Kind == Await || r.options.IsTest {
		return
	}
	records := r.rewinds.transcript.list()
	if hasEnded, _ := r.rewinds.transcript.outcome(it.step.key); hasEnded && !it.byReturn &&
		it.step.spec.Kind == Scope && onlyWaits(records)[it.step.key] != nil {
		return
	}
	for _, wait := range waits {
		r.releaseOwn(it.step.parent.key, returnedSignal, Value, wait)
	}
}

// onlyWaits maps each block whose only step is a wait to that wait.
func onlyWaits(records []*Record) map[string]*Record {
	waits, counts := map[string]*Record{}, map[string]int{}
	for _, record := range records {
		block := ParentOf(record.Step)
		if counts[block]++; counts[block] == 1 && record.Spec.Kind == Await {
			waits[block] = record
		} else {
			delete(waits, block)
		}
	}
	return waits
}

// omissions maps the waits whose signals the code has given back to the blocks that it has stopped for that.
func omissions(records []*Record) map[string]string {
	omitted, markers, waits := map[string]string{}, map[string]bool{}, onlyWaits(records)
	for _, record := range records {
		if NameOf(record.Step) == returnedSignal && isOwn(record.Step) {
			markers[record.Step] = true
		}
		isCancelled := record.Spec.Kind == Scope && record.Error != nil && record.Error.Code == Cancelled
		if wait := waits[record.Step]; isCancelled && wait != nil && wait.hasReturnedSignal() {
			omitted[wait.Step] = record.Step
		}
	}
	for _, record := range records {
		if len(markers) == 0 || record.Spec.Kind != Await {
			continue
		}
		for block := range blocksAround(record.Step) {
			if markers[ownKey(ParentOf(block), returnedSignal, record.Step)] {
				omitted[record.Step] = block
			}
		}
	}
	return omitted
}

// hasReturnedSignal is true for a wait that has succeeded, but no longer has its signal.
func (wait *Record) hasReturnedSignal() bool {
	return wait.Seq > 0 && wait.Error == nil && wait.Spec.ReturnsSignal && wait.Spec.Key == nil && !wait.IsRevocable
}

// omitReturned has the replay withhold the signals that have gone back, and the results of the blocks that had them.
func (r *Replay) omitReturned() {
	omitted := returnedSignals(r.records)
	maps.Copy(omitted, omissions(r.records))
	maps.Copy(omitted, r.rewinds.omitted)
	r.journal.returned, r.journal.stopped = map[string]bool{}, map[string]bool{}
	for wait, stopped := range omitted {
		for key := wait; len(key) >= len(stopped); key = ParentOf(key) {
			r.journal.returned[key] = true
		}
		r.journal.stopped[stopped] = true
		r.journal.waiveChildren(stopped)
	}
}
