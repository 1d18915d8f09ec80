// Package vet is the input of orbitvet's test. A comment marks each line that it must report.
package vet

import (
	"context"
	crypto "crypto/rand"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"orbit-sdk/orbit"
)

func clocks(f *orbit.Flow, start time.Time) time.Duration {
	time.Sleep(time.Second) // want Flow.Sleep
	_ = f.Now().Sub(start.Add(time.Hour))
	_ = stamp()
	return time.Since(start) // want Flow.Now
}

func stamp() int64 {
	return time.Now().Unix() // want Flow.Now
}

func outsideAnyFunction() time.Time { return time.Now() }

func random(f *orbit.Flow) {
	_ = rand.IntN(6)  // want Flow.Random
	_ = rand.N(6)     // want Flow.Random
	_ = crypto.Text() // want Flow.Random
	_ = f.Random("die").IntN(6)
	_ = rand.New(rand.NewPCG(1, 2)).Float64()
}

func mapOrder(_ *orbit.Flow, prices map[string]int) (total int) {
	for name := range prices { // want order of a map
		total += len(name)
	}
	_ = slices.Collect(maps.Keys(prices)) // want order of a map
	for _, name := range slices.Sorted(maps.Keys(prices)) {
		total += len(name)
	}
	//orbit:deterministic A sum has no order.
	for _, price := range prices {
		total += price
	}
	return total
}

func concurrency(f *orbit.Flow, done chan bool, group *sync.WaitGroup) {
	go f.Now()          // want orbit.Go
	group.Go(func() {}) // want orbit.Go
	select {            // want orbit.Select
	case <-done:
	default:
	}
	done <- true // want channel
	<-done       // want channel
	orbit.Go(f, func(*orbit.Flow) (time.Time, error) {
		return time.Now(), nil // want Flow.Now
	})
}

func body(context.Context, int) (time.Time, error) { return time.Now(), nil }

func futures(f *orbit.Flow) {
	orbit.Step(f, "named", body, 1) // want never starts
	f.Sleep("pause", time.Hour)     // want never starts
	f.ContinueAsNew(1)              // want returns this error
	literal := orbit.Step(f, "literal", func(context.Context, int) (time.Time, error) { return time.Now(), nil }, 1)
	literal.Start()
	defer literal.Cancel()
	defer f.Logger().Info("done")
	defer orbit.Step(f, "release", body, 1).Get() // want orbit.Always
	defer func() { f.Publish("state", "done") }() // want orbit.Always
}

func register(worker *orbit.Worker) {
	started := time.Now()
	orbit.Function(worker, "sum", "1.0.0", func(f *orbit.Flow, total int) (int, error) {
		_ = time.Until(started) // want Flow.Now
		return orbit.Repeat(f, "add", 0, func(_ *orbit.Flow, state, n int) (int, bool, error) {
			total += n // want skips this change of total
			state++
			return state, n == 3, nil
		}).Get()
	}, orbit.IsolatedBlocks())
	isolated := func(f *orbit.Flow, total int) (int, error) { return addInScope(f, total) }
	orbit.Function(worker, "isolated", "1.0.0", isolated, orbit.IsolatedBlocks())
	orbit.Function(worker, "shared", "1.0.0", func(f *orbit.Flow, total int) (int, error) {
		return orbit.Scope(f, "add", func(*orbit.Flow) (int, error) { total++; return total, nil }).Get()
	})
}

func addInScope(f *orbit.Flow, total int) (int, error) {
	return orbit.Scope(f, "add", func(*orbit.Flow) (int, error) {
		total++ // want skips this change of total
		return total, nil
	}).Get()
}

func locks(f *orbit.Flow, mutex *sync.RWMutex, group *sync.WaitGroup, condition *sync.Cond) {
	mutex.Lock() // want Flow.WaitUntil
	defer mutex.Unlock()
	f.Now()
	group.Wait()     // want orbit.All
	condition.Wait() // want Flow.WaitUntil
	count(new(sync.Mutex), new(0))
}

// count holds its lock during no step.
func count(mutex *sync.Mutex, calls *int) {
	mutex.Lock()
	defer mutex.Unlock()
	*calls++
}
