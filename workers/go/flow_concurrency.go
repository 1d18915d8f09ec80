package orbit

import "orbit-sdk/orbit/internal/replay"

// Go runs code beside the caller, in the caller's block. It replaces the go statement, and adds no step of its own.
// Only one such goroutine runs at a time, until it waits for a future, so they can share variables without a lock.
//
// Code that waits for signals is a listener, and need not end. A return of its block waits until it has handled the
// signals that it has received. Any other code must have ended or be cancelled by then.
func Go[T any](f *Flow, code func(f *Flow) (T, error)) *Future[T] {
	return &Future[T]{flow: f, inner: f.replay.Go(func() replay.Outcome {
		return f.run(func() (any, error) { return code(f) })
	}, replay.ClosureOf(code))}
}

// All starts the futures, and returns their values in order. It returns the first error at once. The other futures
// then go on until their block ends.
func All[T any](f *Flow, futures ...*Future[T]) ([]T, error) {
	if failed := f.replay.All(innerFutures(futures)); failed >= 0 {
		_, err := futures[failed].Get()
		return nil, err
	}
	values := make([]T, len(futures))
	for i, future := range futures {
		var err error
		if values[i], err = future.Get(); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// Select starts the futures, and returns the first that has a result or an error. It replaces the select statement.
//
// Unlike in a [Race], the others go on until their block ends, and the code may select them again. But if it starts a
// new wait for the signal of such a loser, the loser is cancelled and gives its signal back.
func Select(f *Flow, futures ...AnyFuture) AnyFuture {
	if first := f.replay.Select(innerFutures(futures)); first < len(futures) {
		return futures[first]
	}
	return nil
}

func innerFutures[F AnyFuture](futures []F) []*replay.Future {
	inner := make([]*replay.Future, len(futures))
	for i, future := range futures {
		if any(future) != nil {
			inner[i] = future.future()
		}
	}
	return inner
}
