package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// ForceCancel ends the execution immediately, without its compensations.
func (e *Execution) ForceCancel(ctx context.Context, reason string) error {
	request := &apipb.CancelExecutionRequest{ExecutionId: e.ID, Reason: reason, Force: true}
	return e.client.call(ctx, apipb.OrbitService_CancelExecution_FullMethodName, request, &apipb.ExecutionState{})
}

// Pause stops the workflow from advancing. Signals and task results are still recorded.
func (e *Execution) Pause(ctx context.Context) error {
	request := &apipb.PauseExecutionRequest{ExecutionId: e.ID}
	return e.client.call(ctx, apipb.OrbitService_PauseExecution_FullMethodName, request, &apipb.ExecutionState{})
}

// Resume continues a paused execution.
func (e *Execution) Resume(ctx context.Context) error {
	request := &apipb.ResumeExecutionRequest{ExecutionId: e.ID}
	return e.client.call(ctx, apipb.OrbitService_ResumeExecution_FullMethodName, request, &apipb.ExecutionState{})
}

// RedriveAction is the action that [Execution.Redrive] applies to units.
type RedriveAction string

const (
	// RedriveRetry runs the units again.
	RedriveRetry RedriveAction = "retry"
	// RedriveResolve makes the units succeed with a given output.
	RedriveResolve RedriveAction = "resolve"
	// RedriveFail fails suspended units permanently.
	RedriveFail RedriveAction = "fail"
)

// RedriveOptions configure [Execution.Redrive]. All fields are optional.
type RedriveOptions struct {
	// Steps are unit keys, such as charge or ship[3]. Nil selects all eligible units; an empty slice is an error.
	Steps []string
	// Action defaults to [RedriveRetry].
	Action RedriveAction
	// Output is the output of resolved units.
	Output any
}

// Redrive continues a failed execution, or acts on the suspended units of a running one. It is not idempotent, so a
// request with an unknown outcome is not retried. Check the state before repeating it.
//
// It logs the node's warnings, such as one about finished work that runs again.
func (e *Execution) Redrive(ctx context.Context, options RedriveOptions) error {
	return e.RedriveWith(ctx, options, Correction{})
}

// Correction holds the changes that [Execution.RedriveWith] makes first. Nodes up to 0.8.0 ignore it.
type Correction struct {
	// Input replaces the workflow's input, unless it is nil.
	Input any
	// ChangeCompensations lets Input change the compensation of work that began with the old input.
	ChangeCompensations bool
	// EndAttempt ends the running attempts of the steps, with an unknown outcome.
	EndAttempt bool
}

// RedriveWith is like [Execution.Redrive], but first corrects the input or ends attempts.
func (e *Execution) RedriveWith(ctx context.Context, options RedriveOptions, correction Correction) error {
	if options.Steps != nil && len(options.Steps) == 0 {
		return errors.New("orbit: Steps is empty; pass nil to redrive all eligible units")
	}
	data, outputErr := e.client.payload(ctx, options.Output)
	input, inputErr := e.client.payload(ctx, correction.Input)
	if err := errors.Join(outputErr, inputErr); err != nil {
		return err
	}
	request := &apipb.RedriveExecutionRequest{
		ExecutionId: e.ID, Steps: options.Steps, Action: optional(string(options.Action)), Output: data,
		Input: input, ChangeCompensations: correction.ChangeCompensations, EndAttempt: correction.EndAttempt,
	}
	var response apipb.ExecutionState
	if err := e.client.callOnce(ctx, apipb.OrbitService_RedriveExecution_FullMethodName, request, &response); err != nil {
		return err
	}
	var state struct{ Warnings []string }
	_ = json.Unmarshal(response.State, &state) // The redrive has succeeded, so an error would be misleading.
	for _, warning := range state.Warnings {
		slog.Warn("orbit: redrive of " + e.ID + ": " + warning)
	}
	return nil
}

// Delete deletes a finished execution. A request with an unknown outcome is not retried, as the id may be reused.
func (e *Execution) Delete(ctx context.Context) error {
	request, response := &apipb.DeleteExecutionRequest{ExecutionId: e.ID}, &apipb.DeleteExecutionResponse{}
	return e.client.callOnce(ctx, apipb.OrbitService_DeleteExecution_FullMethodName, request, response)
}
