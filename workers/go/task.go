package orbit

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

// Task describes one delivery of a task. Its deadline and cancellation are those of the handler's context.
type Task struct {
	Name            string
	Version         string
	ExecutionID     string
	Run             int
	Workflow        string
	WorkflowVersion string
	StepID          string
	// IdempotencyKey is the same for all attempts and deliveries. Pass it to the system that has the side effect.
	IdempotencyKey string
	// Attempt starts at 1.
	Attempt int
	// Redelivery is true if this attempt may have been delivered before.
	Redelivery bool
	// LastDetails holds the last heartbeat details of an earlier delivery, or nil.
	LastDetails json.RawMessage
	// Traceparent is the W3C trace context of this attempt, or empty.
	Traceparent string
	// ShuttingDown is closed when the worker's grace period begins. The task is not cancelled until it ends.
	ShuttingDown <-chan struct{}

	logger        *slog.Logger
	noStackTraces bool
	deferral      deferral
	blobs         *Blobs

	mutex      sync.Mutex
	details    []byte
	unsent     bool
	maxDetails int
	ctx        context.Context // nil once the handler has returned
	reason     CancelReason
}

type taskKey struct{}

// TaskFrom returns the task of a handler's context, or nil for any other context.
func TaskFrom(ctx context.Context) *Task {
	task, _ := ctx.Value(taskKey{}).(*Task)
	return task
}

// Heartbeat reports that the task is alive. Details other than nil become the next delivery's LastDetails.
// It does not block, and frequent calls are coalesced. It fails only if the details are not JSON or are too large.
func (t *Task) Heartbeat(details any) error {
	data, err := encodeLossless(details)
	if err != nil {
		return fmt.Errorf("orbit: heartbeat details: %w", err)
	}
	if t.maxDetails > 0 && len(data) > t.maxDetails {
		return fmt.Errorf("orbit: heartbeat details have %d bytes; the limit is %d", len(data), t.maxDetails)
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.unsent = true
	if details != nil {
		t.details = data
	}
	return nil
}

// Details returns the latest details given to [Task.Heartbeat], or nil.
func (t *Task) Details() json.RawMessage {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.details
}

// takeHeartbeat reports whether the handler has called Heartbeat since the last call.
func (t *Task) takeHeartbeat() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	unsent := t.unsent
	t.unsent = false
	return unsent
}

func newTask(t *workerpb.Task, maxDetails int) *Task {
	return &Task{
		Name: t.TaskName, Version: t.ContractVersion,
		ExecutionID: t.ExecutionId, Run: int(t.Run), Workflow: t.Workflow, WorkflowVersion: t.WorkflowVersion,
		StepID: t.StepId, IdempotencyKey: t.IdempotencyKey, Attempt: int(t.Attempt), Redelivery: t.Redelivery,
		LastDetails: t.LastHeartbeatDetails, Traceparent: t.GetTraceparent(), maxDetails: maxDetails,
	}
}
