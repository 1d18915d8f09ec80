package replay

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxOpenSteps  = 10_000
	maxLabelBytes = 256
)

// Late is the treatment of a new step in a run that has passed it.
type Late int

const (
	NotLate Late = iota
	LateRun
	LateSkip
)

// Operation describes a step. One of Body, Code, Iterate and Branches is set for the kinds that have code.
type Operation struct {
	// Name and Was are step ids.
	Name, Was string
	Key       *string
	Late      Late
	Spec      Spec
	Payload   []byte
	Body      *Body
	// Closure is that of the application's code.
	Closure Closure
	// FormerDigest is also accepted in a record, unless it is empty. See [FormerDigest].
	FormerDigest string
	// Code gets the excerpt of the scope, which is the recorded one in a replay.
	Code func(excerpt string) Outcome
	// Iterate returns {done, value}. State is the first state.
	Iterate  func(state []byte, number int) Outcome
	State    []byte
	Branches []*Future
}

// request matches a step with its record, or adds it. It runs in the coroutine co.
func (r *Replay) request(co *coroutine, parent *Step, op *Operation) *Step {
	where := func() string { return fmt.Sprintf("%s.%s at %s", parent.key, op.Name, op.Spec.Source) }
	switch {
	case slices.Contains(r.definition.Retired, op.Name):
		co.misuse("%s: the name is retired", where())
	case parent.block.open.len() >= maxOpenSteps:
		co.misuse("%s: a scope has at most %d open steps; wait for some before you start more", where(), maxOpenSteps)
	case op.Key != nil && parent.count(op.Name+"@"+*op.Key) > 1:
		co.misuse("%s: the key %q is repeated; each use of a name in a scope needs its own key", where(), *op.Key)
	}
	key, isFormer := r.identify(parent, op)
	request := origin{coroutine: co.path, block: parent.key, name: op.Name}
	if op.Key != nil {
		request.key = "k" + *op.Key
	}
	if r.script != nil {
		key = r.script.keyOf(request, key)
	}
	step := newStep(key, op.Spec, parent)
	step.origin, step.cause = request, co.cause()
	step.name, step.was, step.body, step.owner, step.handling = op.Name, op.Was, op.Body, co, co.handling
	step.receipts, step.isOfHandler = co.allReceipts(), co.isInHandler()
	record := r.journal.take(key)
	if record != nil && op.FormerDigest != "" && op.FormerDigest == record.Spec.Digest {
		step.spec.Digest = op.FormerDigest
	}
	r.noteCall(step, op)
	if r.probe != nil {
		r.probe.onRequest(step)
	}
	step.returnsSignal = record == nil || record.Spec.ReturnsSignal
	if record != nil {
		step.isSkipped, step.isConfirmed = record.Spec.Digest == skipped && op.Late != NotLate, true
		r.compare(step, record, isFormer)
		r.backlog.recordedPosition = r.log.position
	} else if len(op.Payload) > r.MaxPayloadBytes { // The limit may have been higher when a step was recorded.
		co.misuse("%s: %s", where(), r.tooLarge("input", op.Payload))
	} else {
		r.addNew(step, op)
	}
	if ms := step.spec.Ms; ms != nil {
		left := *ms
		if step.spec.Kind == SleepUntil {
			left -= time.Now().UnixMilli()
		}
		step.isLongSleep = left > r.options.ParkAfter.Milliseconds()
	}
	// A step in a new block cannot start before that block.
	if op.Late != NotLate && !parent.isNew {
		step.lateRoot = step
	}
	r.noteInserted(step, record)
	r.noteRequest(step)
	r.track(step, record)
	return step
}

func (r *Replay) tooLarge(what string, data []byte) string {
	return fmt.Sprintf("its %s has %d bytes, and the limit is %d; store it elsewhere, and pass a reference",
		what, len(data), r.MaxPayloadBytes)
}

func (r *Replay) addNew(step *Step, op *Operation) {
	step.isNew, step.maySkip = true, op.Late == LateSkip
	if step.spec.Kind == Value && step.isOfHandler {
		step.spec.Excerpt = byHandler
	}
	if r.unverified == nil {
		step.spec.BuildID = r.options.BuildID
	}
	if step.spec.Kind == Await && op.Was == "" {
		step.retiredConsumer = r.journal.retiredConsumerOf(&step.spec)
	}
	entry := Entry{Action: "add", Step: step.key, Payload: op.Payload}
	if op.Key != nil {
		entry.Label = strings.ToValidUTF8((*op.Key)[:min(len(*op.Key), maxLabelBytes)], "")
	}
	r.push(step, entry)
}

// identify returns the step's key. isFormer means that the code accepts another recorded input.
func (r *Replay) identify(parent *Step, op *Operation) (key string, isFormer bool) {
	var instance string
	if op.Key != nil {
		instance = "k" + Hash(*op.Key)
	} else {
		instance = strconv.Itoa(parent.count(op.Name))
	}
	key = parent.key + "." + op.Name + "@" + instance
	if op.Was == "" || op.Was == op.Name || r.journal.has(key) {
		return key, op.Was == op.Name
	}
	if op.Key == nil {
		instance = strconv.Itoa(parent.block.counts[op.Was] + 1)
	}
	former := parent.key + "." + op.Was + "@" + instance
	if !r.journal.has(former) {
		return key, false
	}
	// Other steps may still have the former name, so it is counted only if it matches.
	if op.Key == nil {
		parent.count(op.Was)
	} else {
		parent.count(op.Was + "@" + *op.Key)
	}
	return former, true
}

func (r *Replay) compare(step *Step, record *Record, isFormer bool) {
	spec := &step.spec
	recorded := &record.Spec
	if spec.Kind.isReport() {
		spec.Digest = recorded.Digest
	}
	isChanged := spec.Digest != recorded.Digest
	switch {
	case step.isSkipped || step.isPast:
	case spec.Kind != recorded.Kind || spec.Target != recorded.Target || isChanged && !isFormer:
		r.diverged(mismatch(step, recorded))
	case isChanged && record.Seq == 0 && recorded.Kind == Inline && recorded.Compensate != nil:
		r.diverged(staleCompensation(step, recorded))
	case isChanged && recorded.Kind.isEffect():
		// The recorded call may now be elsewhere.
		if r.unverified == nil {
			r.unverified = &unverifiedEffects{}
		}
		r.unverified.add(&effect{key: step.key, spec: recorded, change: changedCall, newName: step.name})
	}
	// A recorded step keeps its settings.
	spec.Ms, spec.TimeoutMs, spec.HeartbeatTimeoutMs = recorded.Ms, recorded.TimeoutMs, recorded.HeartbeatTimeoutMs
	if spec.Kind.isBlock() {
		spec.Excerpt = recorded.Excerpt
	}
}

func (r *Replay) track(step *Step, record *Record) {
	r.add(step)
	r.logRequest(step)
	if r.script != nil {
		r.queueScripted(step)
	} else if record != nil && record.Seq > 0 {
		step.isPast = step.isPast || r.past != nil
		r.queue(step, record, float64(record.Seq))
	} else if r.past != nil && r.nullsLeft > 0 && r.past.givesNull(step, r.blockTrial) {
		r.nullsLeft--
		step.isSkipped = true
		r.queue(step, &Record{Step: step.key}, r.past.nullRank(step))
	}
	if r.blockTrial != nil {
		r.blockTrial.onRequest(step)
	}
}

func (r *Replay) mayEnter(step *Step) bool {
	if r.script != nil {
		return r.entersInScript(step)
	}
	isFinished := step.result != nil || step.isPast
	return !step.isSkipped && (!isFinished || r.past != nil && r.past.blocks[step.key])
}
