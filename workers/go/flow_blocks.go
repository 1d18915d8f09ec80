package orbit

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"orbit-sdk/orbit/internal/replay"
)

// hasAttempts is the excerpt of a scope whose code runs in the scopes attempt@1, attempt@2 and so on.
const hasAttempts = "retry"

// Scope returns a block of steps. If its body fails, or it is cancelled or loses a race, those steps are compensated.
// Its result passes through JSON.
func Scope[T any](f *Flow, name string, body func(f *Flow) (T, error), options ...Option) *Future[T] {
	return newFuture[T](f, name, replay.Scope, options, func(s *settings) error {
		s.Closure = replay.ClosureOf(body)
		policy := RetryPolicy{MaxAttempts: 1}
		if s.Spec.Retry != nil {
			policy, s.Spec.Retry, s.Spec.Excerpt = s.retry, nil, hasAttempts
		}
		// A recorded scope keeps its excerpt, and so its structure.
		s.Code = func(excerpt string) replay.Outcome {
			return f.run(func() (any, error) {
				if excerpt == hasAttempts {
					return runAttempts(f, body, policy)
				}
				return body(f)
			})
		}
		return nil
	})
}

// runAttempts relies on the engine, which compensates a failed attempt before it reports the failure.
func runAttempts[T any](f *Flow, body func(*Flow) (T, error), policy RetryPolicy) (T, error) {
	for number := 1; ; number++ {
		value, err := Scope(f, "attempt", body).Get()
		isLast := number >= cmp.Or(policy.MaxAttempts, 3)
		if err == nil || isLast || slices.Contains(policy.NonRetryable, ErrorCode(err)) {
			return value, err
		}
		growth := math.Pow(cmp.Or(policy.Multiplier, 2), float64(number-1))
		delay := growth * float64(cmp.Or(policy.InitialDelay, time.Second))
		delay = min(delay, float64(cmp.Or(policy.MaxDelay, time.Minute)))
		delay *= 1 + max(0, cmp.Or(policy.Jitter, 0.1))*f.Random("jitter").Float64()
		if _, err := f.Sleep("backoff", time.Duration(delay).Round(time.Millisecond)).Get(); err != nil {
			return value, err
		}
	}
}

// Repeat returns a loop. Its body gets the state and the iteration, from 1, and returns the next state. The result is
// the state for which done is true. Each iteration is a block, and the state passes through JSON.
//
// With [IsolatedBlocks], a replay resumes at the open iteration.
func Repeat[S any](
	f *Flow, name string, state S, body func(f *Flow, state S, iteration int) (next S, done bool, err error),
	options ...Option,
) *Future[S] {
	type iteration struct {
		Done  bool `json:"done"`
		Value S    `json:"value"`
	}
	iterate := func(data []byte, number int) replay.Outcome {
		return f.run(func() (any, error) {
			var state S
			if err := decode(data, &state); err != nil {
				f.replay.Misuse("the state of %s does not fit its type: %v", name, err)
			}
			next, done, err := body(f, state, number)
			return &iteration{done, next}, err
		})
	}
	future := newFuture[S](f, name, replay.Repeat, options, func(s *settings) error {
		err := s.setInput(state)
		s.Iterate, s.State, s.Payload, s.Closure = iterate, s.Payload, nil, replay.ClosureOf(body)
		return err
	})
	future.convert = func(result *replay.Result) (S, error) {
		var last replay.Iteration
		_ = decode(result.Payload, &last) // The node has checked its form.
		return future.decode(last.Value), nil
	}
	return future
}

// RaceArgument is a [Future] or an [Option].
type RaceArgument interface{ addTo(*raceArguments) }

type raceArguments struct {
	branches []AnyFuture
	options  []Option
	hasReply bool
}

func (o Option) addTo(a *raceArguments) { a.options = append(a.options, o) }

func (u *Future[T]) addTo(a *raceArguments) {
	a.branches, a.hasReply = append(a.branches, u), a.hasReply || u != nil && u.hasReply
}

// Race returns a block that starts the futures, and ends with the first result. The losers are stopped and
// compensated, and their unused signals stay in the buffer. Its result is the winner, whose Get has the value. If the
// first branch to end fails, so does the race.
//
// The futures must not have started, and need different names. Put a branch of several steps into a [Scope].
func Race(f *Flow, name string, branchesAndOptions ...RaceArgument) *Future[AnyFuture] {
	var a raceArguments
	for _, argument := range branchesAndOptions {
		argument.addTo(&a)
	}
	future := newFuture[AnyFuture](f, name, replay.Race, a.options, func(s *settings) error {
		if s.Branches = innerFutures(a.branches); len(s.Branches) == 0 {
			return errors.New("a race needs at least one branch")
		}
		if a.hasReply {
			return errors.New("orbit.Receive cannot be a branch, because the race would end before the reply")
		}
		return nil
	})
	future.convert = func(result *replay.Result) (AnyFuture, error) {
		if result.Winner < 0 {
			return nil, nil // Only the trial of a changed race gets here.
		}
		return a.branches[result.Winner], nil
	}
	return future
}
