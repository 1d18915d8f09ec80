package functiontest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

// A mistake follows the step pay. Its line ends with its name as a comment.
type mistake struct {
	name, message string
	code          func(x *fixture, f *flow) (int, error)
}

var mistakes = []mistake{
	{"goroutine", "plain goroutine", func(x *fixture, f *flow) (int, error) {
		var group sync.WaitGroup
		group.Go(func() { orbit.Step(f, "ship", x.effect, "ship").Get() }) // goroutine
		group.Wait()
		return 0, nil
	}},
	{"blocked by a goroutine", "plain goroutine", func(x *fixture, f *flow) (int, error) {
		ship, result := x.do(f, "ship"), make(chan int)
		go func() { value, _ := ship.Get(); result <- value }() // blocked by a goroutine
		return <-result, nil
	}},
	{"never started", "never starts", func(x *fixture, f *flow) (int, error) {
		orbit.Step(f, "ship", x.effect, "ship") // never started
		return 0, nil
	}},
	{"overtaken", "has not started, although the later", func(x *fixture, f *flow) (int, error) {
		orbit.Wait(f, "approval", proceed) // overtaken
		return x.do(f, "ship").Get()
	}},
	{"never read", "is unfinished", func(x *fixture, f *flow) (int, error) {
		orbit.Step(f, "ship", x.effect, "ship").Start() // never read
		return 0, nil
	}},
	{"left in the background", "is unfinished", func(_ *fixture, f *flow) (int, error) {
		orbit.Go(f, func(f *flow) (any, error) { return f.Sleep("pause", time.Hour).Get() }) // left in the background
		return 0, nil
	}},
	{"repeated key", `the key "7" is repeated`, func(_ *fixture, f *flow) (int, error) {
		for range 2 {
			f.Sleep("pause", 0, orbit.Key(7)).Get() // repeated key
		}
		return 0, nil
	}},
	{"no JSON", "its input is not JSON", func(_ *fixture, f *flow) (int, error) {
		f.Publish("rate", math.NaN()) // no JSON
		return 0, nil
	}},
	{"lossy result", "no exported fields", func(_ *fixture, f *flow) (int, error) {
		orbit.Scope(f, "block", func(*flow) (error, error) { return errors.New("lost"), nil }).Get() // lossy result
		return 0, nil
	}},
	{"interface input", "its input does not fit its type", func(_ *fixture, f *flow) (int, error) {
		body := func(context.Context, fmt.Stringer) (int, error) { return 0, nil }
		return orbit.Step(f, "ship", body, fmt.Stringer(time.Second)).Get() // interface input
	}},
	{"large input", "the limit is", func(_ *fixture, f *flow) (int, error) {
		f.Publish("text", strings.Repeat("x", 3<<20)) // large input
		return 0, nil
	}},
	{"undeclared", "add it to orbit.Uses", func(_ *fixture, f *flow) (int, error) {
		return orbit.Wait(f, "wait", orbit.SignalRef[int]("other")).Get() // undeclared
	}},
	{"wrong option", "orbit.Timeout does not apply", func(_ *fixture, f *flow) (int, error) {
		f.Sleep("pause", 0, orbit.Timeout(time.Second)).Get() // wrong option
		return 0, nil
	}},
	{"other block", "create it there", func(x *fixture, f *flow) (int, error) {
		ship := x.do(f, "ship")
		return orbit.Scope(f, "block", func(*flow) (int, error) { return ship.Get() }).Get() // other block
	}},
	{"started branch", "has started already", func(_ *fixture, f *flow) (int, error) {
		orbit.Race(f, "race", orbit.Wait(f, "wait", note).Start()).Get() // started branch
		return 0, nil
	}},
	{"dropped continuation", "does not return the error", func(_ *fixture, f *flow) (int, error) {
		_ = f.ContinueAsNew(2) // dropped continuation
		return 0, nil
	}},
	{"deadlock", "no step is open", func(_ *fixture, f *flow) (int, error) {
		f.WaitUntil(func() bool { return false }) // deadlock
		return 0, nil
	}},
	{"deferred step of a loser", "after its code was stopped", func(x *fixture, f *flow) (int, error) {
		loser := orbit.Scope(f, "loser", func(f *flow) (int, error) {
			defer func() { orbit.Step(f, "release", x.effect, "release").Get() }() // deferred step of a loser
			return orbit.Wait(f, "wait", note).Get()
		})
		orbit.Race(f, "race", loser, f.Sleep("pause", 0)).Get()
		return 0, nil
	}},
}

func TestABranchThatHasLostItsRaceMayLeaveWorkBehind(t *testing.T) {
	for _, isStarted := range []bool{false, true} {
		x := newFixture(t)
		r := x.launch(func(f *flow, _ int) (int, error) {
			slow := orbit.Scope(f, "slow", func(f *flow) (int, error) {
				f.Now() // This result arrives together with that of the race.
				if ship := x.do(f, "ship"); isStarted {
					ship.Start()
				}
				return 1, nil
			})
			fast := orbit.Scope(f, "fast", func(*flow) (int, error) { return 2, nil })
			_, err := orbit.Race(f, "first", slow, fast).Get()
			return 0, err
		})
		r.await("WorkflowCompleted", "")
		x.wantEffects("")
	}
}

func TestAMistakeSuspendsWithItsLineAndCanBeFixed(t *testing.T) {
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			x := newFixture(t)
			r := x.launch(func(f *flow, _ int) (int, error) {
				x.do(f, "pay", orbit.Compensate(x.undo)).Get()
				return m.code(x, f)
			})
			r.wantSuspension("FUNCTION_INVALID", m.message, lineOf(t, m.name))
			x.wantEffects("pay")
			x.release(func(f *flow, _ int) (int, error) {
				x.do(f, "pay", orbit.Compensate(x.undo)).Get()
				return x.do(f, "ship").Get()
			}, orbit.Retired("pause", "race"))
			r.redrive()
			r.wantRedriven(4)
			x.wantEffects("pay ship")
		})
	}
}

func TestABodyMustNotUseTheFlow(t *testing.T) {
	r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
		return orbit.Step(f, "outer", func(context.Context, int) (int, error) {
			return f.Now().Year(), nil // body
		}, 0).Get()
	})
	r.wantSuspension("FUNCTION_INVALID", "body of a step", lineOf(t, "body"))
}

func TestAPanicIsABugAndRunsNoDeferredStep(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	build := func(items []int) code {
		return func(f *flow, _ int) (int, error) {
			x.do(f, "pay", orbit.Compensate(x.undo)).Get()
			defer func() { x.do(f, "release").Get() }()
			return items[0], nil // panic
		}
	}
	r := x.launch(build(nil))
	r.wantSuspension("UNHANDLED_ERROR", "index out of range", lineOf(t, "panic"))
	x.wantEffects("pay")
	x.release(build([]int{5}))
	r.redrive()
	r.wantRedriven(5)
	x.wantEffects("pay release")
}

func TestAPlainErrorIsABugAndCompensatesNothing(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (int, error) {
		x.do(f, "pay", orbit.Compensate(x.undo)).Get()
		return 0, errors.New("no such row")
	})
	r.wantSuspension("UNHANDLED_ERROR", "not an orbit.Failure: no such row")
	x.wantEffects("pay")
}

func TestADeferredStepDoesNotRunWhenTheFunctionParks(t *testing.T) {
	x := newFixture(t)
	x.limits.MaxIdle = -1
	unwound := make(chan bool, 10)
	r := x.launch(func(f *flow, _ int) (int, error) {
		defer func() { unwound <- true }()
		defer func() { orbit.Step(f, "release", x.effect, "release").Get() }() // parked
		return orbit.Wait(f, "wait", proceed).Get()
	})
	<-unwound
	x.wantEffects("")
	r.send("proceed", 3)
	r.wantResult(3)
	x.wantEffects("release")
	contains(t, x.logged(), "deferred call at "+lineOf(t, "parked"))
}

func TestALoopThatNeverYieldsKeepsTheOutputBeforeIt(t *testing.T) {
	x := newFixture(t)
	x.limits.MaxTurn = time.Second
	var isFixed atomic.Bool
	defer isFixed.Store(true)
	r := x.launch(func(f *flow, _ int) (int, error) {
		paid, err := x.do(f, "pay").Get()
		for !isFixed.Load() {
			time.Sleep(10 * time.Millisecond) // loop
		}
		return paid, err
	})
	r.wantSuspension("FUNCTION_INVALID", "has not waited for a step", lineOf(t, "loop"))
	isFixed.Store(true)
	r.redrive()
	r.wantRedriven(3)
	x.wantEffects("pay")
}

func TestABodyThatIgnoresItsTimeoutIsReportedWhenItHoldsAllSlots(t *testing.T) {
	t.Parallel()
	x, resume := newFixture(t), make(chan struct{})
	x.slots = 1
	defer close(resume)
	stuck := func(context.Context, int) (int, error) { <-resume; return 0, nil }
	r := x.launch(func(f *flow, _ int) (int, error) {
		once := orbit.Retry(orbit.RetryPolicy{MaxAttempts: 1})
		orbit.Step(f, "stuck", stuck, 0, orbit.Timeout(time.Second), once).Get()
		return x.do(f, "next").Get()
	})
	equal(t, r.await("StepAttemptFailed", ".@").Error.Code, "WORKER_STALLED")
}

func TestAnUnusableOutputFailsOnlyItsStep(t *testing.T) {
	x := newFixture(t)
	x.launch(func(f *flow, _ int) (int, error) {
		body := func(_ context.Context, size int) (any, error) {
			return []any{strings.Repeat("x", size), 0 / float64(size)}, nil
		}
		for _, size := range []int{0, 3 << 20} {
			_, err := orbit.Step(f, "produce", body, size).Get()
			orbit.Step(f, "note", x.effect, orbit.ErrorCode(err)).Get()
		}
		return 1, nil
	}).wantResult(1)
	x.wantEffects("INVALID_OUTPUT OUTPUT_TOO_LARGE")
}

func TestAFailureThatNoCodeReadsIsListed(t *testing.T) {
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (int, error) {
		orbit.Go(f, func(*flow) (int, error) { return 0, orbit.Fail("DECLINED", nil) }) // unread
		return orbit.Wait(f, "wait", proceed).Get()
	})
	listed := r.await("StepSuspended", "unhandled_failure")
	contains(t, listed.Error.Message, "DECLINED", lineOf(t, "unread"))
	r.send("proceed", 1)
	r.wantSuspension("FUNCTION_INVALID", "never handles the failure DECLINED")
}

func TestAPayloadThatDoesNotDecodeUndoesNothing(t *testing.T) {
	x, due := newFixture(t), orbit.SignalRef[time.Time]("due")
	r := x.launch(func(f *flow, _ int) (int, error) {
		x.do(f, "pay", orbit.Compensate(x.undo)).Get()
		_, err := orbit.Wait(f, "first", due).Get()
		orbit.Step(f, "note", x.effect, orbit.ErrorCode(err)).Get()
		_, err = orbit.Wait(f, "second", due).Get() // payload
		return 0, err
	}, orbit.Uses(due))
	if r.Signal(t.Context(), "due", 7) == nil {
		t.Error("the node has accepted a number as a time")
	}
	r.send("due", "tomorrow", "later")
	r.wantSuspension("FUNCTION_INVALID", "does not fit its type", lineOf(t, "payload"))
	x.wantEffects("pay INVALID_INPUT")
}
