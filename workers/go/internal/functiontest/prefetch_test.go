package functiontest

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

// The inputs of the function of prefetching. Any other runs a quick step.
const holdsSlot, hasTimeout, ignoresTimeout = 1, 2, 3

// prefetching serves a function with one slot, and lets the worker learn that its bodies are quick. Each execution
// that start returns runs one step after the signal proceed.
func prefetching(x *fixture) (start func(input int) run, release func()) {
	released := make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	x.Cleanup(release)
	x.slots = 1
	hold := func(context.Context, int) (int, error) { <-released; return 4, nil }
	x.release(func(f *flow, input int) (int, error) {
		orbit.Wait(f, "wait", proceed).Get()
		switch input {
		case holdsSlot:
			return orbit.Step(f, "work", hold, 0).Get()
		case hasTimeout:
			return orbit.Step(f, "work", x.effect, "late", orbit.Timeout(time.Minute)).Get()
		case ignoresTimeout:
			once := orbit.Retry(orbit.RetryPolicy{MaxAttempts: 1})
			return orbit.Step(f, "work", hold, 0, orbit.Timeout(time.Second), once).Get()
		}
		return orbit.Step(f, "work", x.effect, "fast", orbit.Retry(orbit.RetryPolicy{MaxAttempts: 1})).Get()
	})
	start = func(input int) run {
		r := x.start(input)
		r.await("StepAdded", "wait")
		return r
	}
	first := start(0)
	first.send("proceed", 1)
	first.wantResult(4)
	return start, release
}

func (r run) proceedUntil(kind string) {
	r.t.Helper()
	r.send("proceed", 1)
	r.await(kind, "work")
}

func TestAPrefetchedStepWaitsForASlot(t *testing.T) {
	x := newFixture(t)
	start, release := prefetching(x)
	holder, cancelled, timed, prefetched := start(holdsSlot), start(0), start(hasTimeout), start(0)
	holder.proceedUntil("StepDispatched")

	cancelled.proceedUntil("StepDispatched")
	check(t, cancelled.Cancel(t.Context(), "test"))
	cancelled.await("WorkflowCancelled", "")

	timed.proceedUntil("StepAdded")
	prefetched.proceedUntil("StepDispatched")
	for recorded, err := range timed.History(t.Context(), orbit.HistoryOptions{}) {
		var e event
		check(t, err)
		check(t, json.Unmarshal(recorded.JSON, &e))
		equal(t, e.Type == "StepDispatched" && e.Step == "main.work@1", false)
	}
	x.wantEffects("fast")

	release()
	for _, r := range []run{holder, timed, prefetched} {
		r.wantResult(4)
	}
	x.wantEffects("fast fast late")
}

func TestAStalledWorkerGivesItsPrefetchedStepsBack(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	start, release := prefetching(x)
	stuck, prefetched := start(ignoresTimeout), start(0)
	stuck.proceedUntil("StepDispatched")
	prefetched.proceedUntil("StepDispatched")
	equal(t, prefetched.await("StepAttemptFailed", ".@").Error.Code, "WORKER_STALLED")
	release()
	prefetched.wantResult(4)
	x.wantEffects("fast fast")
}

func TestManyQuickFunctionsStayWithinTheSlots(t *testing.T) {
	const executions = 100
	x := newFixture(t)
	x.slots = 2
	slots := make(chan struct{}, x.slots)
	body := func(_ context.Context, n int) (int, error) {
		select {
		case slots <- struct{}{}:
			time.Sleep(time.Millisecond)
			<-slots
		default:
			t.Error("more bodies run than the worker has slots")
		}
		return n + 1, nil
	}
	// Only a worker without tasks offers more than its slots.
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Slots: x.slots})
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (_ int, err error) {
		for step := 0; step < 3 && err == nil; step++ {
			n, err = orbit.Step(f, "add", body, n).Get()
		}
		return n, err
	}))
	var callers sync.WaitGroup
	for n := range executions {
		callers.Go(func() {
			var result int
			err := node.Client.StartAndWait(t.Context(), x.name, n, orbit.StartOptions{}, &result)
			if err != nil || result != n+3 {
				t.Errorf("execution %d: %d, %v", n, result, err)
			}
		})
	}
	callers.Wait()
}
