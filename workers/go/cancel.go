package orbit

import (
	"context"
	"errors"
)

// CancelReason is the reason why a handler's context is done.
type CancelReason string

const (
	// CancelTimeout means that the attempt's timeout expired.
	CancelTimeout CancelReason = "timeout"
	// CancelRequested means that the node cancelled the task. It does not say why.
	CancelRequested CancelReason = "requested"
	// CancelShutdown means that the grace period ended, or that a node refused the worker. The handler has 2 s to
	// clean up and to pass a last checkpoint to [Task.Heartbeat]. Its result is not reported.
	CancelShutdown CancelReason = "shutdown"
)

// CancelReason returns the first reason why the task was cancelled, or "" if it was not.
//
// Under [RunTask], it is [CancelTimeout] after the context's deadline. After a cancel, it is [CancelShutdown] if
// ShuttingDown is closed, and otherwise [CancelRequested].
func (t *Task) CancelReason() CancelReason {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.settleReason()
}

// settleReason derives a missing reason from the context. The caller holds the mutex.
func (t *Task) settleReason() CancelReason {
	if t.reason != "" || t.ctx == nil || t.ctx.Err() == nil {
		return t.reason
	}
	t.reason = CancelRequested
	select {
	case <-t.ShuttingDown:
		t.reason = CancelShutdown
	default:
	}
	if errors.Is(t.ctx.Err(), context.DeadlineExceeded) {
		t.reason = CancelTimeout
	}
	return t.reason
}

// setReason precedes the cancellation of the context. The reason is not the context's cause, because net/http and
// others return that in place of context.Canceled.
func (t *Task) setReason(reason CancelReason) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.settleReason() == "" && t.ctx != nil {
		t.reason = reason
	}
}

// watch makes the reason follow ctx, until release is called.
func (t *Task) watch(ctx context.Context) (release func()) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.ctx, t.reason = ctx, ""
	return func() {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		t.settleReason()
		t.ctx = nil
	}
}
