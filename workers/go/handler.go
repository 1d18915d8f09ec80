package orbit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Handler runs a task. Its input and output are converted with encoding/json.
//
// An input that does not decode fails with INVALID_INPUT. To check constraints, give its type an UnmarshalJSON method.
// An output fails with INVALID_OUTPUT if it does not encode, or if it contains a string that is not UTF-8 or a struct
// whose data is all unexported, such as a bytes.Buffer or most errors.
//
// A panic, or an error that is not a [Failure], is reported as UNHANDLED_ERROR: retryable with an unknown outcome.
// See [Recover] for the goroutines that a handler starts.
//
// Attempts with the same idempotency key never overlap in one worker: a task waits until the earlier handler returns.
type Handler[In, Out any] func(ctx context.Context, input In) (Out, error)

type rawHandler func(ctx context.Context, input []byte) ([]byte, error)

func (h Handler[In, Out]) raw(ctx context.Context, data []byte) ([]byte, error) {
	var input In
	if err := decode(data, &input); err != nil {
		return nil, Fail("INVALID_INPUT", err).Final()
	}
	output, err := h(ctx, input)
	if err != nil {
		return nil, err
	}
	if task := TaskFrom(ctx); task != nil && task.deferral.requested.Load() {
		return []byte("null"), nil
	}
	if data, err = encodeLossless(output); err != nil {
		return nil, Fail("INVALID_OUTPUT", err).Final().Unknown()
	}
	return data, nil
}

func noHandler(ctx context.Context, _ []byte) ([]byte, error) {
	task := TaskFrom(ctx)
	return nil, Fail("NO_HANDLER", fmt.Errorf("this worker has no handler for %s@%s", task.Name, task.Version))
}

// invoke calls done exactly once, even after a panic or runtime.Goexit.
func (h rawHandler) invoke(ctx context.Context, task *Task, input []byte, done func([]byte, *Failure)) {
	var output []byte
	failure := Fail("UNHANDLED_ERROR", errors.New("the handler called runtime.Goexit")).Unknown()
	defer func() { done(output, failure) }()
	output, failure = h.attempt(context.WithValue(ctx, taskKey{}, task), input)
}

// attempt converts an error or a panic to the failure to report.
func (h rawHandler) attempt(ctx context.Context, input []byte) (output []byte, _ *Failure) {
	err := Recover(func() (err error) {
		output, err = h(ctx, input)
		if task := TaskFrom(ctx); err == nil && task != nil && task.deferral.requested.Load() {
			return task.deferral.check() // The handler may have ignored the error of Defer.
		}
		return err
	})()
	if err != nil {
		return nil, toFailure(ctx, err)
	}
	return output, nil
}

// RunTask runs a handler without a node, for tests. Input and output pass through JSON, and a failed task returns the
// [Failure] that a worker would report. The task may be nil; Attempt defaults to 1 and IdempotencyKey to "test".
// A deferred task returns [ErrDeferred].
func RunTask[In, Out any](ctx context.Context, handler Handler[In, Out], input any, task *Task) (Out, error) {
	var output Out
	data, err := encode(input)
	if err != nil {
		return output, fmt.Errorf("orbit: input: %w", err)
	}
	task = cmp.Or(task, &Task{})
	task.Attempt, task.IdempotencyKey = cmp.Or(task.Attempt, 1), cmp.Or(task.IdempotencyKey, "test")
	task.deferral = deferral{}
	defer task.watch(ctx)()
	rawHandler(handler.raw).invoke(ctx, task, data, func(data []byte, failure *Failure) {
		if failure != nil {
			err = failure
		} else if task.deferral.requested.Load() {
			err = ErrDeferred
		} else {
			err = decode(data, &output)
		}
	})
	return output, err
}
