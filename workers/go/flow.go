package orbit

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"time"

	"orbit-sdk/orbit/internal/replay"
)

// Flow is the handle through which the code of a [Function] adds steps.
//
// Only that code may use it: not a plain goroutine, and not the body of a step. Use [Go] for concurrency. A misuse
// suspends the function with FUNCTION_INVALID and the line; the code cannot handle that.
type Flow struct {
	replay   *replay.Replay
	function *function
}

// ExecutionID returns the id of the execution. A rerun has another id, so it can keep a step whose input or
// correlation key has the id only if that step has [Was] with its own name.
func (f *Flow) ExecutionID() string { return f.replay.ExecutionID }

// Run returns the number of the run, which starts at 1.
func (f *Flow) Run() int { return f.replay.Invocation.Run }

// Version returns the function's version in this execution. It can be one of [AlsoServes].
func (f *Flow) Version() string { return f.replay.Version }

// Sleep returns a step that waits. A negative duration counts as 0.
func (f *Flow) Sleep(name string, duration time.Duration, options ...Option) *Future[struct{}] {
	return newFuture[struct{}](f, name, replay.Sleep, options, func(s *settings) error {
		s.Spec.Ms = s.milliseconds(duration)
		return nil
	})
}

// SleepUntil returns a step that waits until a time.
func (f *Flow) SleepUntil(name string, at time.Time, options ...Option) *Future[struct{}] {
	return newFuture[struct{}](f, name, replay.SleepUntil, options, func(s *settings) error {
		s.Spec.Ms = new(max(0, at.Add(time.Millisecond-1).UnixMilli()))
		return nil
	})
}

// Now records and returns the node's time, in UTC. It is the zero time if the step is late and skipped.
func (f *Flow) Now(options ...Option) time.Time {
	result := newFuture[struct{}](f, "now", replay.Value, options, nil).inner.Get()
	if result.IsSkipped || result.Error != nil {
		return time.Time{}
	}
	return time.UnixMilli(int64(result.FinishedAtMs)).UTC()
}

// Publish sets the value that the query of this name returns, and waits until it is recorded.
func (f *Flow) Publish(name string, value any, options ...Option) {
	describe := func(s *settings) error { return s.setInput(value) }
	newFuture[struct{}](f, name, replay.Publish, options, describe).inner.Get()
}

// SetAttributes sets values of [MutableAttribute] declarations in a step of this name, and waits until that is
// recorded. Nil clears an attribute. One of the kind time takes a [time.Time].
func (f *Flow) SetAttributes(name string, values map[string]any, options ...Option) {
	input := make(map[string]any, len(values))
	for attribute, value := range values {
		if at, ok := value.(*time.Time); ok && at != nil {
			value = *at
		}
		if at, ok := value.(time.Time); ok {
			value = at.UnixMilli()
		}
		input[attribute] = value
	}
	describe := func(s *settings) error { return s.setInput(input) }
	newFuture[struct{}](f, name, replay.Attributes, options, describe).inner.Get()
}

// Random returns a generator that yields the same values in every replay. It adds no step, and is not for secrets.
func (f *Flow) Random(name string) *rand.Rand {
	return rand.New(rand.NewChaCha8([32]byte([]byte(f.replay.Derive("random:" + name)))))
}

// UUID returns a random UUID that is the same in every replay. It adds no step.
func (f *Flow) UUID(name string) string {
	id, _ := hex.DecodeString(f.replay.Derive("uuid:" + name)) // These are hex digits.
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// WaitUntil blocks until other code of the function has made the condition true. It adds no step. Use it in place of
// a mutex or a channel. The condition must only read variables.
func (f *Flow) WaitUntil(condition func() bool) { f.replay.WaitUntil(condition) }

// ContinueAsNew returns the error with which the function ends this run, and begins the next with the input.
// The input is encoded when the listeners have finished, so a pointer has their changes. A func without parameters is
// called for the input then; it must not use the Flow. A copy that lacks a listener's change suspends the function.
//
//	return "", f.ContinueAsNew(func() State { return state })
func (f *Flow) ContinueAsNew(input any) error {
	f.replay.NoteContinuation()
	return &continuation{input}
}

type continuation struct{ input any }

func (*continuation) Error() string { return "orbit: the function continues as new" }

// Logger returns the worker's logger with the attributes function, execution and run. It is silent during a replay.
func (f *Flow) Logger() *slog.Logger {
	handler := liveHandler{f.replay.Logger().Handler(), f.replay}
	return slog.New(handler).With("function", f.function.name, "execution", f.ExecutionID(), "run", f.Run())
}

type liveHandler struct {
	slog.Handler
	replay *replay.Replay
}

func (h liveHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.Handler.Enabled(ctx, level) && h.replay.IsLive()
}

func (h liveHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return liveHandler{h.Handler.WithAttrs(attrs), h.replay}
}

func (h liveHandler) WithGroup(name string) slog.Handler {
	return liveHandler{h.Handler.WithGroup(name), h.replay}
}

// run calls the code of a block or of a coroutine, and classifies its end.
func (f *Flow) run(code func() (any, error)) (outcome replay.Outcome) {
	defer func() {
		if value := recover(); value != nil {
			message := fmt.Sprintf("%v, at %s", &panicError{value: value}, replay.SourceLine())
			outcome = replay.Outcome{IsPanic: true, Fault: bug(message)}
			outcome.Fault.Stack = truncate(string(debug.Stack()), maxStackBytes)
		}
	}()
	value, err := code()
	if err == nil {
		return replay.Outcome{Value: value}
	}
	if v := reflect.ValueOf(err); v.Kind() == reflect.Pointer && v.IsNil() {
		message := fmt.Sprintf("the code returned a nil %T as its error; return a plain nil", err)
		return replay.Outcome{Value: value, Err: err, Fault: bug(message)}
	}
	if next, ok := errors.AsType[*continuation](err); ok {
		return replay.Outcome{Value: next.input, Err: err, Continues: true}
	}
	outcome = classifyError(err)
	outcome.Value, outcome.Err = value, err
	return outcome
}

// classifyError follows the rule of handlers: only a Failure is meant, and any other error is a bug.
func classifyError(err error) replay.Outcome {
	var tree errorTree
	tree.walk(err)
	if len(tree.failures) == 0 {
		return replay.Outcome{Fault: bug("the code returned an error that is not an orbit.Failure: " + withCauses(err))}
	}
	failure := withEncodedDetails(tree.declared())
	outcome := replay.Outcome{Failure: &replay.StepError{Code: failure.Code, Message: failure.Message}}
	outcome.Details, _ = failure.Details.(json.RawMessage)
	if origin := failure.origin; origin != nil && origin.isBadSignal {
		// Any sender can cause this error, so it must not undo the work of the function.
		message := failure.Message + ". Handle this error of the wait, and redrive."
		return replay.Outcome{Fault: &replay.Fault{Code: replay.Invalid, Message: message}}
	} else if origin != nil && origin.describes(failure) {
		outcome.Cause = origin.cause
	}
	return outcome
}

func bug(message string) *replay.Fault {
	return &replay.Fault{Code: "UNHANDLED_ERROR", Message: message, Retryable: true}
}

// encodeValue also guards the scheduler against a panic in a MarshalJSON method.
func encodeValue(value any) (data []byte, err error) {
	err = Recover(func() error {
		data, err = lossCheck{hasFieldCheck: true}.encode(value)
		return err
	})()
	return data, err
}

func failingBody(failure *replay.StepError) any {
	return rawHandler(func(context.Context, []byte) ([]byte, error) {
		if failure == nil {
			return []byte("null"), nil
		}
		return nil, Fail(failure.Code, errors.New(failure.Message)).Final()
	})
}
