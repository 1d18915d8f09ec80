package orbit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"

	"orbit-sdk/orbit/internal/replay"
)

// Future is a step of a function, or the code of [Go].
//
// A step starts at its Get or Start, or in [All], [Select] or [Race]. Start the futures of one goroutine in the order
// of their creation, or cancel them. A future that is overtaken or never starts suspends the function. So does a
// return while a step is unfinished, or while no code has read its failure. Waits and sleeps may stay open.
type Future[T any] struct {
	flow  *Flow
	inner *replay.Future
	// convert replaces the decoding of the step's output.
	convert func(*replay.Result) (T, error)
	// hasReply marks the wait of Receive.
	hasReply bool
}

// AnyFuture is a [Future] of any type. Compare it with one by ==.
type AnyFuture interface {
	RaceArgument
	// Cancel is [Future.Cancel].
	Cancel()
	future() *replay.Future
}

func newFuture[T any](
	f *Flow, name string, kind replay.Kind, options []Option, describe func(*settings) error,
) *Future[T] {
	return &Future[T]{flow: f, inner: f.replay.Create(name, func(op *replay.Operation) error {
		s := settings{Operation: op, function: f.function, logger: f.replay.Logger()}
		op.Spec.Kind = kind
		err := s.apply(options)
		if err == nil && describe != nil {
			err = describe(&s)
		}
		if err != nil {
			return err
		}
		return cmp.Or(s.err, s.checkCompensation(reflect.TypeFor[T]()))
	})}
}

func (u *Future[T]) future() *replay.Future {
	if u == nil {
		return nil
	}
	return u.inner
}

// Start starts the step without waiting for it, and returns the future.
func (u *Future[T]) Start() *Future[T] {
	u.inner.Start()
	return u
}

// Get starts the step if necessary, and waits for its result. The error of a step is a [*StepError].
// A skipped late step returns the zero value.
func (u *Future[T]) Get() (value T, _ error) {
	result := u.inner.Get()
	switch {
	case result.Outcome != nil:
		value, _ = result.Outcome.Value.(T) // A nil interface has no type.
		return value, result.Outcome.Err
	case result.Error != nil:
		return value, newStepError(&result)
	case result.IsSkipped:
		return value, nil
	case u.convert != nil:
		return u.convert(&result)
	}
	return u.decode(result.Payload), nil
}

func (u *Future[T]) decode(data []byte) (value T) {
	if _, isIgnored := any(value).(struct{}); isIgnored {
		return value
	}
	if err := decodeInFunction(data, &value); err != nil {
		u.flow.replay.Misuse("the result of %s does not fit its type: %v", u.inner, err)
	}
	return value
}

// IsSkipped waits like [Future.Get], and reports whether a late step has no result of its own.
func (u *Future[T]) IsSkipped() bool { return u.inner.Get().IsSkipped }

// Cancel stops and compensates the step, without waiting for that. Get then returns the error STEP_CANCELLED, or the
// result if the step has finished first. A signal that the code has not read goes back to the buffer.
//
// For the code of [Go], it stops that code and its open steps. Its finished steps are not compensated.
// Cancel may be deferred, and has no effect after Get. If a deferred one stops the handler of a signal, that signal
// becomes an open item. A listener or the consumer of its queue needs no Cancel, because a return waits for it.
func (u *Future[T]) Cancel() { u.inner.Cancel() }

// StepError is the error of a failed step. errors.As also finds its [Failure].
//
// If OutcomeUnknown is set, the step, or one inside it, may have taken effect. Details is nil or a json.RawMessage.
type StepError struct {
	Failure
	// Step is the key of the step, such as main.charge@1. It is empty if the step has never started.
	Step string

	// cause is the step whose recorded error this is.
	cause       string
	recorded    replay.StepError
	isBadSignal bool
}

func newStepError(result *replay.Result) *StepError {
	recorded := *result.Error
	e := &StepError{Step: result.Step, cause: result.Step, recorded: recorded}
	e.Failure = Failure{Code: recorded.Code, Message: recorded.Message, OutcomeUnknown: recorded.Unknown, origin: e}
	if len(result.Payload) > 0 {
		e.Details = json.RawMessage(result.Payload)
	}
	return e
}

// describes reports whether the code has passed the error on unchanged.
func (e *StepError) describes(failure *Failure) bool {
	details, _ := failure.Details.(json.RawMessage)
	own, _ := e.Details.(json.RawMessage)
	return failure.Code == e.recorded.Code && failure.Message == e.recorded.Message &&
		replay.Digest(details) == replay.Digest(own)
}

func (e *StepError) Error() string {
	if e.Step == "" {
		return e.Failure.Error()
	}
	return fmt.Sprintf("step %s: %s", e.Step, e.Failure.Error())
}

// Unwrap returns the [Failure].
func (e *StepError) Unwrap() error { return &e.Failure }

// ErrorCode returns the code of the first [Failure] in the error's chain, or "" if there is none.
func ErrorCode(err error) string {
	var tree errorTree
	if err != nil {
		tree.walk(err)
	}
	if len(tree.failures) == 0 {
		return ""
	}
	return tree.failures[0].Code
}
