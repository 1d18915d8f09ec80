package orbit

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
	"orbit-sdk/orbit/internal/gen/workerpb"
)

// ErrDeferred is the result of [RunTask] for a handler that has deferred its task.
var ErrDeferred = errors.New("orbit: the task was deferred")

var errNoTask = errors.New("orbit: the context does not belong to a handler")

// deferral is an attempt's progress towards deferred completion.
type deferral struct {
	client              *Client // nil in RunTask
	taskToken           string
	hasToken, requested atomic.Bool
}

// CompletionToken requests a secret with which an outside system can complete or fail the attempt of a handler's
// context. Every delivery of the attempt gets the same one; in [RunTask] it is "test". Transient errors are retried
// for 30 s.
func CompletionToken(ctx context.Context) (string, error) {
	task := TaskFrom(ctx)
	if task == nil {
		return "", errNoTask
	}
	d, response := &task.deferral, &workerpb.CreateCompletionTokenResponse{CompletionToken: "test"}
	if d.client != nil {
		request := &workerpb.CreateCompletionTokenRequest{Token: d.taskToken}
		err := d.client.call(ctx, workerpb.WorkerService_CreateCompletionToken_FullMethodName, request, response)
		if err != nil {
			return "", err
		}
	}
	d.hasToken.Store(true)
	return response.CompletionToken, nil
}

// Defer leaves the task open when the handler returns without an error: its slot is freed, and its output is ignored.
// It returns the failure NO_COMPLETION_TOKEN unless [CompletionToken] has succeeded.
func Defer(ctx context.Context) error {
	task := TaskFrom(ctx)
	if task == nil {
		return errNoTask
	}
	task.deferral.requested.Store(true)
	return task.deferral.check()
}

func (d *deferral) check() error {
	if d.hasToken.Load() {
		return nil
	}
	err := errors.New("get the completion token and hand it over before deferring the task")
	return Fail("NO_COMPLETION_TOKEN", err).Final().Unknown()
}

// DeferredResult is the response to the result of a deferred task.
type DeferredResult struct {
	// Accepted is true if the result was committed, by this request or an identical one.
	Accepted bool
	// Reason is "already used", "too late", or the code with which an invalid output has failed the attempt.
	Reason string
}

// CompleteDeferred completes the task of a completion token. Repeating the call is safe. An unknown token is NOT_FOUND.
func (c *Client) CompleteDeferred(ctx context.Context, token string, output any) (DeferredResult, error) {
	data, err := c.blobs.Save(ctx, output)
	if err != nil {
		return DeferredResult{}, err
	}
	request := &apipb.CompleteDeferredRequest{Token: token, Output: data}
	var response apipb.DeferredResultResponse
	err = c.call(ctx, apipb.OrbitService_CompleteDeferred_FullMethodName, request, &response)
	return DeferredResult{response.Accepted, response.GetReason()}, err
}

// FailDeferred is like [Client.CompleteDeferred], but fails the attempt. The failure's retry delay is ignored.
func (c *Client) FailDeferred(ctx context.Context, token string, failure *Failure) (DeferredResult, error) {
	details, err := payload(failure.Details)
	if err != nil {
		return DeferredResult{}, err
	}
	request := &apipb.FailDeferredRequest{
		Token: token, ErrorCode: failure.Code, ErrorMessage: truncate(failure.Message, 16<<10), Details: details,
		Retryable: proto.Bool(!failure.NonRetryable), Unknown: proto.Bool(failure.OutcomeUnknown),
	}
	var response apipb.DeferredResultResponse
	err = c.call(ctx, apipb.OrbitService_FailDeferred_FullMethodName, request, &response)
	return DeferredResult{response.Accepted, response.GetReason()}, err
}
