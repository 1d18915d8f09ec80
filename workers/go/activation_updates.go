package orbit

import (
	"errors"
	"fmt"
	"time"

	"orbit-sdk/orbit/internal/gen/workerpb"
	"orbit-sdk/orbit/internal/replay"
)

const (
	pollMs         = 20_000
	retryPollMs    = 500
	resendWaitMs   = 100
	maxDispatches  = 100
	maxEntries     = 1_000
	maxUpdateBytes = 1 << 20
)

func (a *activation) request(message *workerpb.UpdateFunctionRequest) {
	message.Token, message.Cursor = a.delivery.token, a.cursor
	a.host.send(a, message)
}

func (a *activation) onResponse(
	request *workerpb.UpdateFunctionRequest, response *workerpb.UpdateFunctionResponse, bodies []*delivery,
) {
	var applied []replay.Entry
	isPrefetch := request == a.update && a.isPrefetching
	if isPrefetch {
		a.isPrefetching = false
		a.host.prefetcher.requests--
	}
	switch {
	case request == a.update:
		count := min(int(response.Applied), len(a.entries))
		applied, a.entries = a.entries[:count], a.entries[count:]
		a.update, a.isPaused = nil, len(request.Entries) > 0 && response.Applied == 0
		for _, entry := range applied {
			delete(a.host.session.held, entry.Token)
		}
	case isTaskPoll(request):
		a.pollsTasks = false
	case request.WaitMs == pollMs:
		a.pollsResults = false
	}
	for _, body := range bodies {
		a.runBody(body, isPrefetch)
	}
	switch {
	case a.state == ended:
	case response.ErrorCode != nil:
		// The cause may be the output of an inline step. That step then fails, and the next attempt goes on.
		message := fmt.Sprintf("the node refused an update: %s: %s", *response.ErrorCode, response.GetErrorMessage())
		a.fail(&replay.Fault{Code: replay.Invalid, Message: message, Retryable: true})
	case response.Ended:
		delete(a.host.session.held, a.delivery.token)
		a.end()
	case a.state == loading:
		a.onJournal(response)
	case a.state == running:
		a.onProgress(request, response)
		a.replay.Applied(applied)
	case len(request.Entries) > 0 && (request.Entries[0].Action == "park" || request.Entries[0].Action == "restart"):
		a.request(&workerpb.UpdateFunctionRequest{Entries: request.Entries, WaitMs: resendWaitMs})
	}
}

func (a *activation) onProgress(request *workerpb.UpdateFunctionRequest, response *workerpb.UpdateFunctionResponse) {
	for _, step := range response.Steps {
		if step.Seq > a.cursor {
			a.replay.Receive(newRecord(step))
		}
	}
	a.cursor, a.hasReadySteps = max(a.cursor, response.Cursor), response.HasReadySteps
	a.needsSlots = response.HasReadySteps && (len(response.Tasks) > 0 || request.FreeSlots == 0)
}

func (a *activation) runBody(d *delivery, isPrefetched bool) {
	s := a.host.session
	var body *replay.Body
	if a.replay != nil {
		body = a.replay.Body(d.task.StepID)
	}
	if body == nil {
		d.cancel()
		s.report(d, result{failure: Fail("STOPPED", errors.New("the function no longer waits for this step"))})
		return
	}
	a.bodies[d] = true
	a.replay.SetRunning(d.task.StepID, true)
	handler := body.Handler.(rawHandler).intercepted(s.interceptors)
	if isPrefetched {
		a.host.prefetcher.push(prefetchedBody{d, handler, body.Input})
	} else {
		s.enqueue(d, handler, body.Input, a.limits)
	}
}

func (a *activation) onBodyReturned(d *delivery, r result, duration time.Duration) {
	if d.returned != nil && (a.slowestBody == nil || duration > *a.slowestBody) {
		a.slowestBody = &duration
	}
	a.handle(func() { a.returned = append(a.returned, returnedBody{d, r}) })
}

// report lets the code continue at once if no other result can come first. The output then shares the next commit.
func (a *activation) report(body returnedBody) {
	d, r, key := body.delivery, body.result, body.delivery.task.StepID
	isCurrent := a.bodies[d] && a.state == running
	delete(a.bodies, d)
	isNext := isCurrent && len(a.entries) == 0 && a.replay.IsNext(key)
	if isCurrent {
		a.replay.SetRunning(key, false)
	}
	if !isNext || r.failure != nil || r.deferred || len(r.output) > a.invocation.MaxPayloadBytes {
		a.host.session.report(d, r)
		return
	}
	a.entries = append(a.entries,
		replay.Entry{Action: "complete", Token: d.token, Payload: r.output, Seen: a.replay.Seen()})
	a.replay.Receive(&replay.Record{Step: key, Seq: a.cursor + 1, Payload: r.output, IsLocal: true})
}

func (a *activation) demand() (count int, only []string) {
	if a.host.session.stopping {
		return 0, nil
	}
	return a.replay.Demand(maxDispatches)
}

// grantSlots returns the slots that the activation may ask for. If there are none, it is woken when one is free.
func (a *activation) grantSlots(wanted int) uint32 {
	h := a.host
	granted := max(0, min(wanted, h.session.Slots-h.session.running+a.slots-a.bodySlots()))
	if wanted > 0 && granted == 0 && a.slotWait == nil {
		a.slotWait = h.slotWaiters.PushBack(a)
	} else if granted > 0 {
		unlist(&h.slotWaiters, &a.slotWait)
	}
	return uint32(granted)
}

func (a *activation) sendUpdate() {
	if a.update != nil {
		return
	}
	count, only := a.demand()
	a.needsSlots = a.needsSlots && count > 0
	if len(a.entries) == 0 && !a.needsSlots {
		return
	}
	request := &workerpb.UpdateFunctionRequest{Entries: a.firstEntries(), Only: only}
	request.HasMoreEntries = len(request.Entries) < len(a.entries)
	if a.isPaused {
		request.WaitMs = pollMs
	} else if count == 1 && !a.replay.HasTimedBodies() && a.host.mayPrefetch(a.function) {
		request.FreeSlots, a.isPrefetching = 1, true
		a.host.prefetcher.requests++
		unlist(&a.host.slotWaiters, &a.slotWait)
	} else {
		request.FreeSlots = a.grantSlots(count)
	}
	if len(request.Entries) > 0 || request.FreeSlots > 0 {
		a.isRedelivered = a.isRedelivered && len(request.Entries) == 0
		a.update = request
		a.request(request)
	}
}

// firstEntries returns those of the next update. It always has the first.
func (a *activation) firstEntries() (messages []*workerpb.FunctionEntry) {
	room := min(maxUpdateBytes, a.invocation.MaxPayloadBytes)
	for _, e := range a.entries[:min(len(a.entries), maxEntries)] {
		room -= 80 + len(e.Step) + len(e.Token) + len(e.Label) + len(e.Spec) + len(e.Payload) +
			len(e.ErrorCode) + len(e.ErrorMessage) + len(e.Cause)
		if room < 0 && len(messages) > 0 {
			break
		}
		messages = append(messages, &workerpb.FunctionEntry{
			Action: e.Action, Step: e.Step, Token: e.Token, Label: optional(e.Label), Spec: e.Spec, Payload: e.Payload,
			ErrorCode: e.ErrorCode, ErrorMessage: e.ErrorMessage, Cause: e.Cause, Seen: &e.Seen,
		})
	}
	return messages
}

func (a *activation) waitOrPark() {
	h, r, isStopping := a.host, a.replay, a.host.session.stopping
	// A body that ignores its cancellation must not keep the function in this worker.
	isIdle := a.isPaused || a.update == nil && !a.needsSlots
	for _, isCurrent := range a.bodies {
		isIdle = isIdle && !isCurrent
	}
	// A function with a scheduled inline step would be activated again at once.
	canPark := isIdle && (a.isPaused || !r.HasEnded() && (!a.hasReadySteps || isStopping))
	switch {
	case canPark && a.isPaused && (a.shouldPark || isStopping):
		a.leave("restart")
		return
	case canPark && !a.isPaused && (a.shouldPark || isStopping || a.isRedelivered || r.OnlySleepsLong()):
		a.leave("park")
		return
	case !canPark:
		unlist(&h.idle, &a.idle)
	case a.idle == nil:
		a.idle, a.idleSince = h.idle.PushBack(a), time.Now()
	}
	slots := a.bodySlots()
	if !a.isPrefetching {
		slots += int(a.update.GetFreeSlots())
	}
	if !canPark && a.slotWait == nil && a.queuedBodies == 0 && len(h.activations) > maxActivations {
		slots = max(slots, 1) // No further activation arrives for it.
	}
	a.occupy(slots)
	if a.update == nil && (r.HasEnded() || r.Waiting() > r.Running()) {
		a.poll()
	}
}

// poll reserves no slot. If the worker is full when a task arrives, that task waits in the session's backlog.
func (a *activation) poll() {
	if a.pollsTasks {
		return
	}
	count, only := a.demand()
	request := &workerpb.UpdateFunctionRequest{WaitMs: pollMs}
	if count > 0 && a.replay.HasTimedBodies() && !a.hasReadySteps {
		// A timeout would run in the backlog, so such a retry is found by short polls, and then gets a reserved slot.
		request.WaitMs = retryPollMs
	} else {
		request.FreeSlots, request.Only = a.grantSlots(min(1, count)), only
	}
	if isTaskPoll(request) {
		a.pollsTasks = true
	} else if a.pollsResults {
		return
	} else {
		a.pollsResults = true
	}
	a.request(request)
}

func isTaskPoll(request *workerpb.UpdateFunctionRequest) bool {
	return request.FreeSlots > 0 || request.WaitMs == retryPollMs
}
