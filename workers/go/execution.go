package orbit

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// Execution is a handle for one execution, across all its runs.
type Execution struct {
	ID string
	// Created is true if the call that returned this handle started the execution. If you chose the id and a response
	// was lost, the client's retry finds the execution and reports false.
	Created bool
	client  *Client
}

// Signal sends a signal. It is delivered once, even if the client has to retry. A nil value means {}.
func (e *Execution) Signal(ctx context.Context, name string, value any) error {
	return e.SignalOnce(ctx, name, value, rand.Text())
}

// SignalOnce sends a signal unless one with the same dedupID was sent before.
func (e *Execution) SignalOnce(ctx context.Context, name string, value any, dedupID string) error {
	data, err := e.client.payload(ctx, value)
	if err != nil {
		return err
	}
	request := &apipb.SignalExecutionRequest{ExecutionId: e.ID, Signal: name, Payload: data, DedupId: &dedupID}
	var response apipb.SignalExecutionResponse
	return e.client.call(ctx, apipb.OrbitService_SignalExecution_FullMethodName, request, &response)
}

// Query decodes the current value of a workflow's query into target.
func (e *Execution) Query(ctx context.Context, name string, target any) error {
	request := &apipb.QueryExecutionRequest{ExecutionId: e.ID, Query: name}
	var response apipb.QueryExecutionResponse
	if err := e.client.call(ctx, apipb.OrbitService_QueryExecution_FullMethodName, request, &response); err != nil {
		return err
	}
	if len(response.Omitted) > 0 {
		return &RequestError{Code: "PAYLOAD_TOO_LARGE", Message: "the value of query " + name + " is too large"}
	}
	return e.client.blobs.Load(ctx, response.Value, target)
}

// Cancel asks the execution to stop and run its compensations. It does not wait for them.
func (e *Execution) Cancel(ctx context.Context, reason string) error {
	request := &apipb.CancelExecutionRequest{ExecutionId: e.ID, Reason: reason}
	return e.client.call(ctx, apipb.OrbitService_CancelExecution_FullMethodName, request, &apipb.ExecutionState{})
}

// Result waits for the last run to end and decodes its output into target, which may be nil.
// It returns an [ExecutionError] if the execution did not complete.
func (e *Execution) Result(ctx context.Context, target any) error {
	request := &apipb.WaitExecutionRequest{ExecutionId: e.ID, TimeoutMs: proto.Uint64(waitMs)}
	for {
		var response apipb.ExecutionState
		if err := e.client.call(ctx, apipb.OrbitService_WaitExecution_FullMethodName, request, &response); err != nil {
			return err
		}
		if isFinished(&response) {
			return e.output(ctx, &response, target)
		}
		if err := pauseBetweenPolls(ctx); err != nil {
			return err
		}
	}
}

func isFinished(state *apipb.ExecutionState) bool {
	return slices.Contains([]string{"COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT"}, state.GetSummary().GetStatus())
}

// pauseBetweenPolls prevents a busy loop, because a draining node answers immediately.
func pauseBetweenPolls(ctx context.Context) error {
	select {
	case <-time.After(50 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *Execution) output(ctx context.Context, final *apipb.ExecutionState, target any) error {
	var state struct {
		Output  json.RawMessage
		Omitted []string
		Error   ExecutionError
	}
	if err := decode(final.State, &state); err != nil {
		return fmt.Errorf("orbit: state of execution %s: %w", e.ID, err)
	}
	if status := final.Summary.Status; status != "COMPLETED" {
		failure := state.Error
		failure.ExecutionID, failure.Status, failure.Code = e.ID, status, cmp.Or(failure.Code, status)
		return &failure
	}
	if target == nil {
		return nil
	}
	if !slices.Contains(state.Omitted, "output") {
		return e.client.blobs.Load(ctx, state.Output, target)
	}
	request := &apipb.GetPayloadRequest{ExecutionId: e.ID, Run: &final.Summary.Run}
	var response apipb.GetPayloadResponse
	if err := e.client.call(ctx, apipb.PayloadService_GetOutput_FullMethodName, request, &response); err != nil {
		return fmt.Errorf("reading a large or hidden output, which needs Orbit 0.5 or later: %w", err)
	}
	return e.client.blobs.Load(ctx, response.Payload, target)
}
