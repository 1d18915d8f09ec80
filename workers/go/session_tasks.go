package orbit

import (
	"container/list"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"time"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

// timeoutTolerance allows for the node's timer, which starts before the worker's.
const timeoutTolerance = 250 * time.Millisecond

// delivery is a task from its arrival until its result is acknowledged.
type delivery struct {
	token             string
	task              *Task
	ctx               context.Context
	cancel            context.CancelFunc
	run               func()        // starts the handler
	returned          chan struct{} // nil until the handler starts
	heartbeatInterval time.Duration
	lastHeartbeat     time.Time
	result            *result // nil while the handler runs
	backoff           backoff
	delayReason       string // The last one that was logged.
	// owner is set for an activation and for its inline steps. It counts their slots.
	owner *activation
	// prefetched is its place among the bodies that wait for a slot.
	prefetched *list.Element
}

func (s *session) accept(task *workerpb.Task) {
	st := s.stream
	// An inline step may have borrowed a slot that was on offer.
	isFull := s.running >= s.Slots && (st.credit == 0 || len(s.functions.definitions) == 0)
	st.credit = max(st.credit-1, 0)
	if s.held[task.Token] == nil {
		// Without a receipt, the node requeues the task. So does a hello in flight, which lacks this token.
		// Legacy nodes count a missing receipt against the task, so it still runs during shutdown.
		if isFull || s.dialer.active || s.stopping && !st.legacy {
			return
		}
		s.start(task, st.limits)
	}
	st.receipts = append(st.receipts, task.Token)
}

func (s *session) start(task *workerpb.Task, l limits) {
	d, key := s.hold(task, l), contract{task.TaskName, task.ContractVersion}
	if function := s.functions.definitions[key]; function != nil {
		s.functions.activate(function, d, task)
		return
	}
	handler := s.handlers[key]
	if handler == nil {
		handler = noHandler
	}
	s.addRunning(1)
	s.enqueue(d, handler.intercepted(s.interceptors), task.Input, l)
}

// hold lists a task's token in heartbeats, and starts its timeout.
func (s *session) hold(task *workerpb.Task, l limits) *delivery {
	d := &delivery{token: task.Token, task: newTask(task, l.payload)}
	d.heartbeatInterval = min(s.stream.interval, time.Second)
	if task.HeartbeatTimeoutMs != nil {
		d.heartbeatInterval = min(d.heartbeatInterval, milliseconds(*task.HeartbeatTimeoutMs)/4)
	}
	d.task.ShuttingDown, d.task.logger, d.task.noStackTraces = s.shuttingDown, s.Logger, s.NoStackTraces
	d.task.blobs = s.Blobs
	d.task.deferral.client, d.task.deferral.taskToken = s.client, task.Token
	if task.TimeoutMs != nil {
		d.ctx, d.cancel = context.WithTimeout(s.ctx, milliseconds(*task.TimeoutMs))
	} else {
		d.ctx, d.cancel = context.WithCancel(s.ctx)
	}
	s.held[d.token] = d
	return d
}

// enqueue starts the handler once no earlier task with the same idempotency key is unfinished.
func (s *session) enqueue(d *delivery, handler rawHandler, input []byte, l limits) {
	key, release := d.task.IdempotencyKey, d.task.watch(d.ctx)
	stopWaiting := context.AfterFunc(d.ctx, func() {
		s.post(func() {
			failure := Fail("STOPPED", errors.New("the task was cancelled before its handler started")).Unknown()
			s.dequeue(key, d)
			s.finished(d, result{failure: failure}, 0)
		})
	})
	d.run = func() {
		if d.returned == nil && s.executing >= s.Slots {
			s.backlog = append(s.backlog, d)
			return
		}
		if d.returned != nil || d.ctx.Err() != nil || !stopWaiting() {
			return
		}
		s.executing++
		d.returned = make(chan struct{})
		started := time.Now()
		go s.Blobs.around(handler).invoke(d.ctx, d.task, input, func(output []byte, failure *Failure) {
			r := result{output, failure, d.task.deferral.requested.Load()}
			release()
			d.cancel()
			close(d.returned)
			s.post(func() {
				s.executing--
				s.startBacklog()
				s.dequeue(key, d)
				s.finished(d, r.within(l), time.Since(started))
			})
		})
	}
	if key != "" {
		s.byKey[key] = append(s.byKey[key], d)
	}
	if len(s.byKey[key]) <= 1 {
		d.run()
	}
}

func (s *session) startBacklog() {
	for len(s.backlog) > 0 && s.executing < s.Slots {
		next := s.backlog[0]
		s.backlog = s.backlog[1:]
		next.run()
	}
}

// dequeue removes a finished task, and starts the oldest one with the same idempotency key unless it already runs.
func (s *session) dequeue(key string, d *delivery) {
	queue := slices.DeleteFunc(s.byKey[key], func(other *delivery) bool { return other == d })
	if len(queue) == 0 {
		delete(s.byKey, key)
		return
	}
	s.byKey[key] = queue
	queue[0].run()
}

func (d *delivery) cancelByNode() {
	if deadline, ok := d.ctx.Deadline(); ok && time.Until(deadline) <= timeoutTolerance {
		d.task.setReason(CancelTimeout)
	} else {
		d.task.setReason(CancelRequested)
	}
	d.cancel()
	if d.owner != nil {
		d.owner.onCancel(d)
	}
}

func (s *session) addRunning(change int) {
	s.running += change
	if s.Hooks.Slots != nil {
		s.Hooks.Slots(min(s.running, s.Slots), s.Slots)
	}
}

func (s *session) finished(d *delivery, r result, duration time.Duration) {
	if d.owner == nil {
		s.addRunning(-1)
	}
	code := ""
	if r.failure != nil {
		code = r.failure.Code
	}
	if code == "UNHANDLED_ERROR" {
		attrs := append(d.task.logAttrs(), slog.Any("error", r.failure))
		if r.failure.stack != "" {
			attrs = append(attrs, slog.String("stack", r.failure.stack))
		}
		s.Logger.LogAttrs(s.ctx, slog.LevelError, "orbit: task failed", attrs...)
	}
	if code == "INVALID_OUTPUT" || code == "OUTPUT_TOO_LARGE" {
		s.logRefusal(d, code+": "+r.failure.Message)
	}
	if s.Hooks.TaskFinished != nil {
		s.Hooks.TaskFinished(d.task, duration, code)
	}
	if d.owner != nil {
		d.owner.onBodyReturned(d, r, duration)
	} else {
		s.report(d, r)
	}
}

func (s *session) report(d *delivery, r result) {
	d.result = &r
	s.queueResult(d)
}

func (s *session) queueResult(d *delivery) {
	st := s.stream
	if st == nil {
		return
	}
	fitted := d.result.within(st.limits) // Another node may have lower limits.
	if fitted.failure != d.result.failure {
		s.logRefusal(d, fitted.failure.Code+": "+fitted.failure.Message)
	}
	*d.result = fitted
	if (d.result.failure != nil || d.result.deferred) && d.task.Details() != nil {
		s.queueTaskHeartbeat(d)
	}
	results := []*workerpb.Result{d.result.message(d.token, st.limits)}
	st.outbox = append(st.outbox, &workerpb.WorkerMessage{Results: results})
}

func (s *session) queueTaskHeartbeats() {
	// The outbox must not grow while the node is not reading.
	if s.stream == nil || len(s.stream.outbox) > len(s.held) {
		return
	}
	for _, d := range s.held {
		if d.result == nil && time.Since(d.lastHeartbeat) >= d.heartbeatInterval && d.task.takeHeartbeat() {
			s.queueTaskHeartbeat(d)
		}
	}
}

func (s *session) queueTaskHeartbeat(d *delivery) {
	d.lastHeartbeat = time.Now()
	heartbeat := &workerpb.TaskHeartbeatRequest{Token: d.token}
	if details := d.task.Details(); len(details) <= s.stream.limits.payload {
		heartbeat.Details = details
	}
	entry := &workerpb.WorkerMessage{TaskHeartbeats: []*workerpb.TaskHeartbeatRequest{heartbeat}}
	s.stream.outbox = append(s.stream.outbox, entry)
}

func (s *session) acknowledged(ack *workerpb.Ack) {
	st, d := s.stream, s.held[ack.Token]
	if d == nil || d.result == nil {
		return
	}
	switch code, failure := ack.GetErrorCode(), d.result.failure; {
	case code == "NO_LEADER" || code == "OVERLOADED" || code == "OUTCOME_UNKNOWN":
		if code == "OVERLOADED" && ack.GetReason() != d.delayReason {
			d.delayReason = ack.GetReason()
			s.Logger.Warn("orbit: resending a result", "task", d.task.Name, "reason", d.delayReason)
		}
		s.after(d.backoff.next(), func() {
			if s.stream == st && s.held[d.token] == d { // A new stream has already resent it.
				s.queueResult(d)
			}
		})
	case code == "INVALID_REQUEST" && st.legacy && failure != nil && failure.Code != "TASK_FAILED":
		// Newer nodes replace an unusable code themselves. Both values are known to be valid JSON.
		details, _ := encode(map[string]any{"error_code": failure.Code, "details": failure.Details})
		d.result.failure = failure.WithDetails(json.RawMessage(details))
		d.result.failure.Code = "TASK_FAILED"
		s.queueResult(d)
	default:
		reason := ack.GetReason()
		if reason == "PAYLOAD_TOO_LARGE" || reason == "OUTPUT_CONTRACT_VIOLATION" {
			s.logRefusal(d, reason)
		} else if code != "" && failure == nil && !d.result.deferred {
			s.logRefusal(d, code+": "+reason)
		} else if !ack.Accepted {
			s.Logger.Info("orbit: result not accepted", "task", d.task.Name, "code", code, "reason", reason)
		}
		delete(s.held, d.token)
	}
}

func (s *session) logRefusal(d *delivery, reason string) {
	attrs := append(d.task.logAttrs(), slog.String("reason", reason))
	s.Logger.LogAttrs(s.ctx, slog.LevelWarn, "orbit: output refused", attrs...)
}
