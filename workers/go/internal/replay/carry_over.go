package replay

import (
	"bytes"
	"slices"
)

const (
	// maxCarryBytes bounds the copy of the journal.
	maxCarryBytes = 4 << 20
	// recordBytes exceeds maxCarried, so that a trial can move those signals between two records.
	recordBytes = 400
	// maxCarried bounds the signals that never have an effect, and so pass from run to run.
	maxCarried       = 100
	maxShorterTrials = 8
)

// carryOver passes a signal on to the next run, if a listener has only put it into a variable that the code then
// leaves behind. It concerns the signals that have arrived since the last step began. They go back to the buffer if
// trials show that they only came too late:
//
//   - Without them, the code continues with the same input.
//   - It also does if they arrive after the other signals, so none of those has overwritten them.
//   - It acts differently if they arrive earlier. Otherwise it may have read them, without a need to act.
type carryOver struct {
	// records has the function's direct steps. Their seq is the size of the copy so far.
	records map[string]*Record
	bytes   uint64
	waits   []*Step
	// closure is the last step, if its body has no input. A trial cannot see what that reads.
	closure   *Step
	delivered *Step
	lastSeq   uint64
	nextInput []byte
}

func (c *carryOver) onRequest(step *Step) {
	if kind := step.spec.Kind; kind == Await || kind.isSleep() {
		return
	}
	c.waits, c.closure = nil, nil
	if step.body != nil && slices.Contains([]string{"null", "{}"}, string(step.body.Input)) {
		c.closure = step
	}
}

func (c *carryOver) onDelivery(r *Replay, step *Step, result *Record) {
	c.lastSeq, c.delivered = max(c.lastSeq, result.Seq), step
	if r.isTrial || !r.definition.HasSignals || step.parent != r.root || isOwn(step.key) {
		return
	}
	if step.spec.Kind.isBlock() { // Its result may depend on the earlier signals.
		c.waits = nil
	}
	if c.bytes += uint64(recordBytes + len(result.Payload)); c.bytes > maxCarryBytes {
		c.records = nil
		return
	}
	record := *result
	record.Spec, record.Seq, record.IsRevocable = step.spec, c.bytes, false
	if step.isSkipped {
		record.Spec = Spec{Kind: Value, Digest: skipped}
	}
	if c.records == nil {
		c.records = map[string]*Record{}
	}
	c.records[step.key] = &record
}

func (c *carryOver) onRead(r *Replay, step *Step) {
	if step.parent == r.root && step.spec.Kind == Await && !step.isReadByMain {
		c.waits = append(c.waits, step)
	}
}

// onResumed notes that the last result has woken a coroutine.
func (r *Replay) onResumed(co *coroutine) {
	if step := r.carryOver.delivered; step != nil && co == r.root.block.main {
		step.causesEnd = true
	}
}

// passSignalsOn precedes the entry that continues as new.
func (r *Replay) passSignalsOn(input []byte) {
	c := &r.carryOver
	c.nextInput = input
	heard := slices.DeleteFunc(c.waits, func(step *Step) bool { return !step.isRevocable() })
	candidates := slices.DeleteFunc(slices.Clone(heard), func(step *Step) bool { return step.causesEnd })
	if r.isTrial || len(candidates) == 0 {
		return
	}
	if c.records == nil {
		r.warn("the run is too long to tell whether the signal of %s has had an effect", candidates[len(candidates)-1])
		return
	}
	var unused []*Step
	for len(candidates) > 0 {
		var same []*Step
		signal := candidates[0].spec.Target
		candidates = slices.DeleteFunc(candidates, func(step *Step) bool {
			if step.spec.Target == signal {
				same = append(same, step)
			}
			return step.spec.Target == signal
		})
		waits := r.newestWithoutEffect(same[max(0, len(same)-maxCarried):], unused)
		if len(waits) > 0 && !r.areOverwritten(waits, heard) && r.areMissed(waits) {
			unused = append(unused, waits...)
		}
	}
	for _, wait := range unused {
		r.takeBack(wait)
	}
}

// newestWithoutEffect omits no older signal alone, because that would change their order.
func (r *Replay) newestWithoutEffect(waits, unused []*Step) (found []*Step) {
	for len(found) < len(waits) {
		newest := waits
		if len(found) < maxShorterTrials {
			newest = waits[len(waits)-len(found)-1:]
		}
		if !r.continuesAlike(slices.Concat(unused, newest), nil, 0) {
			break
		}
		found = newest
	}
	return found
}

func (r *Replay) areOverwritten(waits, heard []*Step) bool {
	var last uint64
	for _, step := range heard {
		if !slices.Contains(waits, step) {
			last = r.carryOver.seq(step)
		}
	}
	return last > r.carryOver.seq(waits[0]) &&
		!r.continuesAlike(nil, waits, max(last, r.carryOver.seq(waits[len(waits)-1])))
}

func (r *Replay) areMissed(waits []*Step) bool {
	c := &r.carryOver
	// During an effect, the listener may be waiting for the lock of a poll.
	return r.hasOpenEffect() || c.seq(c.closure) > c.seq(waits[0]) || !r.continuesAlike(nil, waits, 0)
}

func (c *carryOver) seq(step *Step) uint64 {
	if step == nil || c.records[step.key] == nil {
		return 0
	}
	return c.records[step.key].Seq
}

// continuesAlike runs a trial in which some signals are missing, and some arrive just after the seq after.
func (r *Replay) continuesAlike(omitted, moved []*Step, after uint64) bool {
	var records []*Record
	for key, record := range r.carryOver.records {
		hasKey := func(step *Step) bool { return step.key == key }
		if index := slices.IndexFunc(moved, hasKey); index >= 0 {
			record = new(*record)
			record.Seq = after + uint64(index) + 1
		}
		if !slices.ContainsFunc(omitted, hasKey) {
			records = append(records, record)
		}
	}
	trial := r.newTrial(records, nil)
	defer trial.Close()
	trial.runTurns()
	return trial.Fault() == nil && trial.journal.isReplayed() && trial.carryOver.lastSeq >= after+uint64(len(moved)) &&
		bytes.Equal(trial.carryOver.nextInput, r.carryOver.nextInput)
}
