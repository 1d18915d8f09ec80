package orbit

import (
	"errors"
	"fmt"

	"orbit-sdk/orbit/internal/replay"
)

// Wait returns a step that takes the next signal. The signal must be in [Uses].
//
// With [Timeout], it fails with AWAIT_TIMEOUT. A payload that the node accepts but that does not decode gives the
// error INVALID_INPUT. If the code returns that error, the function is suspended, and nothing is compensated.
func Wait[T any](f *Flow, name string, signal Signal[T], options ...Option) *Future[T] {
	future := newFuture[T](f, name, replay.Await, options, signal.describeWait)
	future.convert = func(result *replay.Result) (T, error) { return decodeSignal[T](future.inner, result) }
	return future
}

func (signal Signal[T]) describeWait(s *settings) error {
	if err := s.function.require(signal.declaration); err != nil {
		return err
	}
	if signal.declaration.isKeyed != (s.Spec.Key != nil) {
		return errors.New("orbit.CorrelationKey and orbit.KeyedSignalRef must be used together")
	}
	if s.Spec.Target = signal.declaration.name; s.Spec.Key != nil {
		s.Spec.Digest = replay.Hash(*s.Spec.Key)
	}
	return nil
}

func decodeSignal[T any](wait *replay.Future, result *replay.Result) (payload T, _ error) {
	if err := decodeInFunction(result.Payload, &payload); err != nil {
		message := fmt.Sprintf("the signal of %s does not fit its type: %v", wait, err)
		e := &StepError{Step: result.Step, isBadSignal: true}
		e.Failure = Failure{Code: "INVALID_INPUT", Message: message, origin: e}
		return *new(T), e
	}
	return payload, nil
}

// Message is a signal to which the function can reply with a value of type R.
type Message[T, R any] struct {
	Payload T

	flow *Flow
	wait string
	key  *string
}

// Receive is like [Wait], for a signal whose sender awaits a reply, as [Execution.SignalAndWait] does.
// A [ReplySignal] declares the type of the reply, and a [Signal] allows any.
// It cannot be a branch of a [Race], so limit it with [Timeout].
func Receive[T, R any](f *Flow, name string, signal Receivable[T, R], options ...Option) *Future[Message[T, R]] {
	var key *string
	future := newFuture[Message[T, R]](f, name, replay.Await, options, func(s *settings) error {
		if key = s.Key; s.Spec.Key != nil {
			return errors.New("a keyed signal has no reply; use orbit.Wait")
		}
		return signal.describeWait(s)
	})
	future.hasReply = true
	future.convert = func(result *replay.Result) (Message[T, R], error) {
		payload, err := decodeSignal[T](future.inner, result)
		return Message[T, R]{payload, f, result.Step, key}, err
	}
	return future
}

// Reply answers the sender, and waits until that is recorded. Reply in the block of the wait or in one inside it.
// The sender gets only the first reply. The step is named after the wait, as in review_reply. It does nothing if the
// wait was skipped.
func (m Message[T, R]) Reply(value R, options ...Option) {
	if m.flow == nil {
		return
	}
	// The name derives from the recorded key, so it stays the same when the wait is renamed.
	name := truncate(replay.NameOf(m.wait), 58) + "_reply"
	newFuture[struct{}](m.flow, name, replay.Reply, options, func(s *settings) error {
		if s.Spec.Target = m.wait; s.Key == nil {
			s.Key = m.key
		}
		return s.setInput(value)
	}).inner.Get()
}

// MarshalJSON always fails, because a message cannot leave its block. Reply there, and pass on the payload.
func (Message[T, R]) MarshalJSON() ([]byte, error) {
	return nil, errors.New("a message cannot leave its block; reply there, and pass on its payload")
}

// Send returns a step that sends a signal to another execution. [Uses] must have [Sends] for the signal.
func Send[T any](
	f *Flow, name string, signal Signal[T], executionID string, payload T, options ...Option,
) *Future[struct{}] {
	return newFuture[struct{}](f, name, replay.Signal, options, func(s *settings) error {
		if err := f.function.require(Sends(signal).declared()); err != nil {
			return fmt.Errorf("%w, in orbit.Sends", err)
		}
		err := s.setInput(payload)
		s.Spec.Target, s.Spec.Execution = signal.declaration.name, executionID
		s.Spec.Digest = replay.Hash(s.Spec.Digest + " " + executionID)
		if s.FormerDigest != "" {
			s.FormerDigest = replay.Hash(s.FormerDigest + " " + executionID)
		}
		return err
	})
}
