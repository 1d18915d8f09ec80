package orbit

import (
	"container/list"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"orbit-sdk/orbit/internal/gen/workerpb"
	"orbit-sdk/orbit/internal/replay"
)

const (
	longReplaySteps = 5_000
	// handoverDelay is the pause before a new dispatch, in which other workers can offer a slot.
	handoverDelay       = 200 * time.Millisecond
	handoversPerAttempt = 4
	// activationAttempts is the number after which the node suspends an activation.
	activationAttempts = 3
	maxHandovers       = 10_000
	// updateOverheadBytes is the room in a message for everything but the payload of one entry.
	updateOverheadBytes = 32 << 10
)

type activationState int

const (
	loading activationState = iota
	running
	passing // It has diverged, and will have the node dispatch it again.
	leaving // It has sent park or restart.
	ended
)

// activation drives one dispatch of a function's code over the function protocol.
//
// It belongs to the session's goroutine. Events only change its state and wake it, and advance then decides what to
// do. The code runs in another goroutine. Meanwhile the activation does not touch the replay, and postpones its events.
type activation struct {
	host       *functionHost
	function   *function
	delivery   *delivery
	invocation replay.Invocation
	limits     limits
	state      activationState

	records        []*replay.Record
	hasOtherBuilds bool
	replay         *replay.Replay
	isInTurn       bool
	postponed      []func()
	isAwake        bool

	// entries are released and not yet applied.
	entries []replay.Entry
	cursor  uint64
	// update is the request in flight that has entries or has reserved slots.
	update *workerpb.UpdateFunctionRequest
	// isPrefetching means that update asks for a step without a reserved slot.
	isPrefetching bool
	// A poll without slots does not return when an inline step is scheduled, so one of each kind can be open.
	pollsResults, pollsTasks bool
	// isPaused means that the node has applied no entry of the last update.
	isPaused      bool
	hasReadySteps bool
	// needsSlots means that inline steps are scheduled, and no limit or pause is known to hold them back.
	needsSlots bool
	shouldPark bool
	// isRedelivered holds until the next entry. The function then parks when idle, or each crash would use up a dispatch.
	isRedelivered bool

	// bodies has the inline steps whose handlers have not returned. The value is false after a cancel.
	bodies   map[*delivery]bool
	returned []returnedBody
	// queuedBodies counts the prefetched bodies that have no slot yet.
	queuedBodies int
	// slowestBody is nil until a body has run.
	slowestBody *time.Duration
	// slots is its share of the session's running count.
	slots          int
	idle, slotWait *list.Element
	idleSince      time.Time
}

type returnedBody struct {
	delivery *delivery
	result   result
}

func (h *functionHost) activate(fn *function, d *delivery, task *workerpb.Task) {
	l := h.session.stream.limits
	a := &activation{host: h, function: fn, delivery: d, limits: l, bodies: map[*delivery]bool{}}
	a.invocation = replay.Invocation{
		ExecutionID: task.ExecutionId, Version: task.ContractVersion, Run: int(task.Run),
		Path: replay.ParentOf(task.StepId), Input: task.Input, Seed: task.IdempotencyKey,
		MaxPayloadBytes: min(l.payload, max(l.message/2, l.message-updateOverheadBytes)),
	}
	a.isRedelivered = task.Redelivery
	d.owner, h.activations[a] = a, true
	a.occupy(1)
	if task.Redelivery || task.Attempt > 1 || !strings.HasSuffix(task.StepId, ".@1") {
		a.readJournal("")
	} else {
		a.start(h.options)
	}
	h.wake(a)
}

func (a *activation) readJournal(after string) {
	request := &workerpb.UpdateFunctionRequest{JournalAfter: &after}
	if a.function.code.HasIsolatedBlocks {
		request.BuildId = a.host.options.BuildID
	}
	a.request(request)
}

func (a *activation) onJournal(page *workerpb.UpdateFunctionResponse) {
	h := a.host
	for _, step := range page.Steps {
		record := newRecord(step)
		if err := json.Unmarshal(step.Spec, &record.Spec); err != nil && len(step.Spec) > 0 {
			a.fail(&replay.Fault{Code: replay.Invalid, Message: fmt.Sprintf("the spec of %s: %v", step.Step, err)})
			return
		}
		a.records = append(a.records, record)
		a.hasOtherBuilds = a.hasOtherBuilds || record.Spec.BuildID != h.options.BuildID
	}
	// The journal does not say whether an open inline step is scheduled.
	a.cursor, a.needsSlots = page.Cursor, true
	if page.JournalAfter != nil {
		a.readJournal(*page.JournalAfter)
		return
	}
	if h.limits.OnReplay != nil && len(a.records) > 0 {
		h.limits.OnReplay(a.function.name, len(a.records))
	}
	if len(a.records) > longReplaySteps {
		h.session.Logger.Warn("orbit: a long replay; use orbit.Repeat with orbit.IsolatedBlocks, or ContinueAsNew",
			"function", a.function.name, "execution", a.invocation.ExecutionID, "steps", len(a.records))
	}
	options := h.options
	options.IsSampled = page.IsSampled
	a.start(options)
}

func newRecord(step *workerpb.FunctionStep) *replay.Record {
	record := &replay.Record{
		Step: step.Step, Seq: step.Seq, FinishedAtMs: step.FinishedAtMs, Payload: step.Payload,
		IsRevocable: step.GetIsRevocable(),
	}
	if step.ErrorCode != nil {
		record.Error = &replay.StepError{Code: *step.ErrorCode, Message: step.ErrorMessage, Unknown: step.Unknown}
	}
	return record
}

func (a *activation) start(options replay.Options) {
	options.OnAbort = func(fault *replay.Fault) { a.host.session.post(func() { a.fail(fault) }) }
	a.replay = replay.New(&a.function.code, a.invocation, a.records, options)
	a.records, a.state = nil, running
}

// handle runs an event as soon as the code does not run.
func (a *activation) handle(event func()) {
	if a.isInTurn {
		a.postponed = append(a.postponed, event)
		return
	}
	event()
	a.host.wake(a)
}

func (a *activation) runCode() {
	a.isInTurn, a.shouldPark = true, false
	unlist(&a.host.idle, &a.idle)
	r := a.replay
	go func() {
		next, entries := r.Run()
		a.host.session.post(func() {
			if a.replay == r {
				a.replay = next
			} else if next != r {
				go next.Close()
			}
			if a.state == running {
				a.entries = append(a.entries, entries...)
			}
			a.endTurn()
		})
	}()
}

func (a *activation) endTurn() {
	events := a.postponed
	a.isInTurn, a.postponed = false, nil
	for _, event := range events {
		event()
	}
	a.host.wake(a)
}

func (a *activation) advance() {
	if a.isInTurn || a.state == loading {
		return
	}
	if a.state == running {
		if fault := a.replay.Fault(); fault != nil {
			a.onFault(fault)
		} else if a.replay.NeedsRestart() {
			a.leave("restart")
		} else if !a.replay.HasTurn() && a.host.isStalled && a.slotWait != nil {
			a.fail(stalled)
		}
	}
	if a.state != running || !a.replay.HasTurn() {
		for _, body := range a.returned {
			a.report(body)
		}
		a.returned = nil
	}
	switch {
	case a.state != running:
		a.occupy(a.bodySlots())
	case a.replay.HasTurn():
		a.runCode()
	default:
		a.sendUpdate()
		a.waitOrPark()
	}
}

var stalled = &replay.Fault{
	Code: "WORKER_STALLED", Retryable: true,
	Message: "all slots of the worker are held by handlers that ignore their timeout or cancellation; make them " +
		"obey their context, and restart the worker",
}

func (a *activation) bodySlots() int { return len(a.bodies) - a.queuedBodies }

func (a *activation) occupy(slots int) {
	if slots != a.slots {
		a.host.session.addRunning(slots - a.slots)
		a.slots = slots
	}
}

func (a *activation) park() {
	a.shouldPark = true
	unlist(&a.host.idle, &a.idle)
	a.host.wake(a)
}

func (a *activation) leave(action string) {
	if a.state == leaving || a.state == ended {
		return
	}
	entry := &workerpb.FunctionEntry{Action: action, Seen: new(uint64)}
	if a.replay != nil {
		*entry.Seen = a.replay.Seen()
	}
	a.setState(leaving)
	a.request(&workerpb.UpdateFunctionRequest{Entries: []*workerpb.FunctionEntry{entry}})
}

// setState leaves the state running, for good.
func (a *activation) setState(state activationState) {
	a.state = state
	unlist(&a.host.idle, &a.idle)
	unlist(&a.host.slotWaiters, &a.slotWait)
	a.host.wake(a)
}

func (a *activation) onCancel(d *delivery) {
	a.handle(func() {
		if d == a.delivery {
			a.leave("restart")
		} else if d.prefetched != nil {
			a.host.stopPrefetched(d)
		} else if a.bodies[d] {
			// The body may ignore its cancellation, so the step's result or retry must come from a poll.
			a.bodies[d] = false
			if a.state == running {
				a.replay.SetRunning(d.task.StepID, false)
			}
		}
	})
}

// handover identifies an attempt of an activation.
type handover struct {
	execution, path string
	run, attempt    int
}

// onFault passes a diverging run on, because a worker with newer code may accept it. A retry alone is not enough: the
// node avoids a failed worker for less than the retry's delay.
func (a *activation) onFault(fault *replay.Fault) {
	h, attempt := a.host, a.delivery.task.Attempt
	if fault.Code != replay.Diverged || !a.hasOtherBuilds {
		a.fail(fault)
		return
	}
	if len(h.handovers) == maxHandovers {
		clear(h.handovers)
	}
	key := handover{a.invocation.ExecutionID, a.invocation.Path, a.invocation.Run, attempt}
	// Too many dispatches fail an attempt with WORKER_LOST. The last error must name the divergence instead.
	if h.handovers[key]++; attempt%activationAttempts == 0 || h.handovers[key] > handoversPerAttempt {
		delete(h.handovers, key)
		a.fail(&replay.Fault{Code: fault.Code, Message: fault.Message, Retryable: true})
		return
	}
	a.setState(passing)
	h.session.after(handoverDelay, func() { a.onCancel(a.delivery) })
}

// fail may be called while the code runs.
func (a *activation) fail(fault *replay.Fault) {
	if a.state == ended {
		return
	}
	s, failure := a.host.session, Fail(fault.Code, errors.New(fault.Message))
	failure.NonRetryable = !fault.Retryable
	attrs := []any{"function", a.function.name, "execution", a.invocation.ExecutionID, "error", failure}
	if fault.Stack != "" {
		attrs = append(attrs, "stack", fault.Stack)
		if !s.NoStackTraces {
			failure = withEncodedDetails(*failure.WithDetails(map[string]string{"stack": fault.Stack}))
		}
	}
	if fault == stalled {
		failure.retryAfter = stalledAfter
	}
	s.Logger.Error("orbit: function failed", attrs...)
	a.end()
	s.report(a.delivery, result{failure: failure})
}

// end sends the outputs that may not be applied as ordinary results, so that their steps do not run again.
func (a *activation) end() {
	s := a.host.session
	a.setState(ended)
	for _, entry := range a.entries {
		if d := s.held[entry.Token]; d != nil {
			s.report(d, result{output: entry.Payload})
		}
	}
	a.entries = nil
	a.delivery.cancel()
	if a.host.activations[a] && a.slowestBody != nil {
		a.host.prefetcher.recordEnd(a.function, *a.slowestBody)
	}
	delete(a.host.activations, a)
	a.closeReplay()
	a.endTurn() // The code may never yield.
}

func (a *activation) closeReplay() {
	if a.replay != nil {
		go a.replay.Close() // Deferred calls of the code may block.
		a.replay = nil
	}
}
