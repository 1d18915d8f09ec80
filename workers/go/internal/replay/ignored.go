package replay

import (
	"bytes"
	"maps"
	"slices"
	"sort"
)

const (
	// maxCopyBytes bounds the copy of the journal.
	maxCopyBytes = 4 << 20
	recordBytes  = 400
)

// ignoredSignals finds the signals that a listener has received since the last step began, and that the next run
// would not know of. The listener may have declined one, or have set a flag that no code has read. No trial can tell
// those apart, so the signals stay consumed, and are listed if all of these hold:
//
//   - Without them, the code continues with the same input.
//   - It also does if they arrive after the other signals, so none of those has overwritten them.
//   - It acts differently if they arrive earlier. Otherwise they need no action, as with heartbeats.
type ignoredSignals struct {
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

func (c *ignoredSignals) onRequest(step *Step) {
	if kind := step.spec.Kind; kind == Await || kind.isSleep() {
		return
	}
	c.waits, c.closure = nil, nil
	if step.body != nil && slices.Contains([]string{"null", "{}"}, string(step.body.Input)) {
		c.closure = step
	}
}

func (c *ignoredSignals) onDelivery(r *Replay, step *Step, result *Record) {
	c.lastSeq, c.delivered = max(c.lastSeq, result.Seq), step
	if r.isTrial || !r.definition.HasSignals || step.parent != r.root || isOwn(step.key) {
		return
	}
	if step.spec.Kind.isBlock() { // Its result may depend on the earlier signals.
		c.waits = nil
	}
	if c.bytes += uint64(recordBytes + len(result.Payload)); c.bytes > maxCopyBytes {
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

func (c *ignoredSignals) onRead(r *Replay, step *Step) {
	if step.parent == r.root && step.spec.Kind == Await && !step.isReadByMain {
		c.waits = append(c.waits, step)
	}
}

// onResumed notes that the last result has woken a coroutine.
func (r *Replay) onResumed(co *coroutine) {
	if step := r.ignored.delivered; step != nil && co == r.root.block.main {
		step.causesEnd = true
	}
}

// ignoredWaits returns the waits of those signals, when the function continues with this input.
func (r *Replay) ignoredWaits(input []byte) (unused []*Step) {
	c := &r.ignored
	c.nextInput = input
	heard := slices.DeleteFunc(c.waits, func(step *Step) bool { return !step.isRevocable() })
	candidates := slices.DeleteFunc(slices.Clone(heard), func(step *Step) bool { return step.causesEnd })
	if r.isTrial || len(candidates) == 0 {
		return nil
	}
	if c.records == nil {
		r.warn("the run is too long to tell whether the signal of %s has had an effect", candidates[len(candidates)-1])
		return nil
	}
	for len(candidates) > 0 {
		var same []*Step
		signal := candidates[0].spec.Target
		candidates = slices.DeleteFunc(candidates, func(step *Step) bool {
			if step.spec.Target == signal {
				same = append(same, step)
			}
			return step.spec.Target == signal
		})
		waits := r.newestWithoutEffect(same, unused)
		if len(waits) > 0 && !r.areOverwritten(waits, heard) && r.areMissed(waits) {
			unused = append(unused, waits...)
		}
	}
	return unused
}

// newestWithoutEffect returns the last waits that a trial can omit. Each earlier signal has led to the next wait.
func (r *Replay) newestWithoutEffect(waits, unused []*Step) []*Step {
	hasEffect := func(more int) bool {
		return !r.continuesAlike(slices.Concat(unused, waits[len(waits)-1-more:]), nil, 0)
	}
	if hasEffect(0) {
		return nil
	}
	return waits[len(waits)-sort.Search(len(waits), hasEffect):]
}

func (r *Replay) areOverwritten(waits, heard []*Step) bool {
	var last uint64
	for _, step := range heard {
		if !slices.Contains(waits, step) {
			last = r.ignored.seq(step)
		}
	}
	return last > r.ignored.seq(waits[0]) &&
		!r.continuesAlike(nil, waits, max(last, r.ignored.seq(waits[len(waits)-1])))
}

func (r *Replay) areMissed(waits []*Step) bool {
	c := &r.ignored
	return c.seq(c.closure) > c.seq(waits[0]) || !r.continuesAlike(nil, waits, 0)
}

func (c *ignoredSignals) seq(step *Step) uint64 {
	if step == nil || c.records[step.key] == nil {
		return 0
	}
	return c.records[step.key].Seq
}

func (r *Replay) continuesAlike(omitted, moved []*Step, after uint64) bool {
	return bytes.Equal(r.trialInput(omitted, moved, after), r.ignored.nextInput)
}

// trialInput runs a trial in which some signals are missing, and some arrive just after the seq after. It returns the
// input of the next run, or nil if the code acts differently.
func (r *Replay) trialInput(omitted, moved []*Step, after uint64) []byte {
	gap := uint64(len(moved) + 1)
	after *= gap
	records := map[string]*Record{}
	for key, record := range r.ignored.records {
		records[key] = new(*record)
		records[key].Seq *= gap
	}
	for index, step := range moved {
		records[step.key].Seq = after + uint64(index) + 1
	}
	for _, step := range omitted {
		delete(records, step.key)
	}
	trial := r.newTrial(slices.Collect(maps.Values(records)), nil)
	defer trial.Close()
	trial.runTurns()
	if trial.Fault() != nil || !trial.journal.isReplayed() || trial.ignored.lastSeq < after+uint64(len(moved)) {
		return nil
	}
	return trial.ignored.nextInput
}
