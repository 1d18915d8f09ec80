package functiontest

import (
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

// functionGoroutines counts the stacks that run the code of a function, or drive it.
func functionGoroutines(t *testing.T) (count int) {
	var stacks strings.Builder
	check(t, pprof.Lookup("goroutine").WriteTo(&stacks, 2))
	for stack := range strings.SplitSeq(stacks.String(), "\n\n") {
		if strings.Contains(stack, "internal/replay.") || strings.Contains(stack, "orbit.(*activation)") {
			count++
		}
	}
	return count
}

func TestSleepingFunctionsKeepNoGoroutine(t *testing.T) {
	const sleepers = 200
	x := newFixture(t)
	var unwound sync.WaitGroup
	unwound.Add(3 * sleepers)
	sleep := func(f *flow) (struct{}, error) {
		defer unwound.Done()
		return f.Sleep("pause", 30*24*time.Hour).Get()
	}
	x.release(func(f *flow, input int) (int, error) {
		if input == 0 {
			return orbit.Wait(f, "wait", proceed).Get()
		}
		defer unwound.Done()
		_, err := orbit.All(f, orbit.Go(f, sleep), orbit.Scope(f, "block", sleep))
		return 0, err
	})
	// A function that waits for a signal stays in memory, which shows that the count sees it.
	waiter := x.start(0)
	waiter.await("StepAdded", "wait")
	equal(t, functionGoroutines(t) > 0, true)
	waiter.send("proceed", 1)
	waiter.wantResult(1)

	var starts sync.WaitGroup
	for range sleepers {
		starts.Go(func() {
			if _, err := node.Client.Start(t.Context(), x.name, 1, orbit.StartOptions{}); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	unwound.Wait()
	// The end of a goroutine has no event. A leak ends at the timeout of the test, which prints all stacks.
	for functionGoroutines(t) > 0 {
		time.Sleep(10 * time.Millisecond)
	}
}
