package orbit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
)

// Handler runs a task. Its input and output are converted with encoding/json.
// A panic, or an error that is not a [Failure], is reported as retryable with an unknown outcome.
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
	if data, err = encode(output); err != nil {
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
	defer func() {
		if value := recover(); value != nil {
			failure = Fail("UNHANDLED_ERROR", fmt.Errorf("panic: %v\n%s", value, debug.Stack())).Unknown()
		}
		done(output, failure)
	}()
	output, err := h(context.WithValue(ctx, taskKey{}, task), input)
	failure = toFailure(ctx, err)
}

// toFailure classifies a handler's error. The details of the result are nil or a json.RawMessage.
func toFailure(ctx context.Context, err error) *Failure {
	var failure *Failure
	switch {
	case err == nil:
		return nil
	case errors.As(err, &failure):
		if failure.Details == nil {
			return failure
		}
		details, err := encode(failure.Details)
		if err != nil {
			failure = failure.WithDetails(nil)
			failure.Message += fmt.Sprintf(" (details dropped: %v)", err)
			return failure
		}
		return failure.WithDetails(json.RawMessage(details))
	case ctx.Err() != nil:
		return Fail("STOPPED", err).Unknown()
	default:
		return Fail("UNHANDLED_ERROR", err).Unknown()
	}
}

// RunTask runs a handler without a node, for tests. Input and output pass through JSON, and a failed task returns the
// [Failure] that a worker would report. The task may be nil; Attempt defaults to 1 and IdempotencyKey to "test".
func RunTask[In, Out any](ctx context.Context, handler Handler[In, Out], input any, task *Task) (Out, error) {
	var output Out
	data, err := encode(input)
	if err != nil {
		return output, fmt.Errorf("orbit: input: %w", err)
	}
	task = cmp.Or(task, &Task{})
	task.Attempt, task.IdempotencyKey = cmp.Or(task.Attempt, 1), cmp.Or(task.IdempotencyKey, "test")
	rawHandler(handler.raw).invoke(ctx, task, data, func(data []byte, failure *Failure) {
		if failure != nil {
			err = failure
		} else {
			err = decode(data, &output)
		}
	})
	return output, err
}
