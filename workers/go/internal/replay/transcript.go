package replay

import (
	"encoding/json"
	"maps"
	"slices"
)

// transcript is the journal as the node will have it after the released entries. A rewind replays it.
// Its methods accept nil, which stands for a function without signals, a trial, or a journal that was too large.
type transcript struct {
	records map[string]*Record
	// ended has the blocks whose return is released. The value is false for a failure.
	ended map[string]bool
	// cancelled has the steps whose revocable results no longer count.
	cancelled map[string]bool
	bytes     int
	// isNeeded means that the code has stopped a step after its signal, so the transcript stays at any size.
	isNeeded bool
}

func newTranscript(records []*Record) *transcript {
	t := &transcript{records: map[string]*Record{}, ended: map[string]bool{}, cancelled: map[string]bool{}}
	for _, record := range records {
		t.put(record)
	}
	return t
}

func (t *transcript) put(record *Record) {
	t.records[record.Step] = record
	t.bytes += recordBytes + len(record.Payload)
}

func (t *transcript) list() []*Record { return slices.SortedFunc(maps.Values(t.records), bySeq) }

func (t *transcript) onResult(result *Record) {
	if t == nil || t.cancelled[result.Step] && result.IsRevocable {
		return
	}
	added := t.records[result.Step]
	if added == nil && iterationOf(result.Step) > 0 {
		added = t.records[ParentOf(result.Step)]
	}
	if added != nil {
		record := *result
		record.Spec = added.Spec
		t.put(&record)
	}
}

func (t *transcript) onRelease(it item) {
	if t == nil {
		return
	}
	key := it.entry.Step
	switch record := t.records[key]; it.entry.Action {
	case "add":
		if record == nil {
			spec := it.step.spec
			spec.ReturnsSignal = spec.Kind == Await
			t.put(&Record{Step: key, Spec: spec})
		}
	case "cancel":
		t.cancelled[key] = true
		if record != nil && record.IsRevocable && record.Seq > it.entry.Seen {
			t.put(&Record{Step: key, Spec: record.Spec})
		}
	default:
		t.onEnd(it.step, it.entry)
	}
}

// onEnd also ends the race of a branch, and the repeat of a last iteration.
func (t *transcript) onEnd(step *Step, entry Entry) {
	hasReturned := entry.Action == "return"
	t.ended[step.key] = hasReturned
	if iterationOf(step.key) > 0 {
		var iteration Iteration
		if hasReturned && (json.Unmarshal(entry.Payload, &iteration) != nil || !iteration.Done) {
			return
		}
		step = step.parent
		t.ended[step.key] = hasReturned
	}
	for ; step.parent != nil && step.parent.spec.Kind == Race; step = step.parent {
		t.ended[step.parent.key] = hasReturned
	}
}

// outcome reports whether a step has ended or is about to, and whether that is a success.
func (t *transcript) outcome(key string) (hasEnded, hasSucceeded bool) {
	if record := t.records[key]; record != nil && record.Seq > 0 {
		return true, record.Error == nil
	}
	hasSucceeded, hasEnded = t.ended[key]
	return hasEnded, hasSucceeded
}
