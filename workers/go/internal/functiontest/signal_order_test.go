package functiontest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/gen/apipb"
)

// Code that is behind gets signals and other results in the order in which they have arrived. The functions here
// return the payloads that they have received as the digits of a number.

var remote = orbit.TaskRef[string, int]("remote", "1.0.0")

// choice races two futures. It returns the payload of wait if that wins, and otherwise 0.
type choice func(f *flow, wait *orbit.Future[int], futures ...orbit.AnyFuture) int

func byRace(f *flow, wait *orbit.Future[int], futures ...orbit.AnyFuture) int {
	winner, _ := orbit.Race(f, "next", futures[0].(orbit.RaceArgument), futures[1].(orbit.RaceArgument)).Get()
	return payloadIf(wait, winner)
}

func bySelect(f *flow, wait *orbit.Future[int], futures ...orbit.AnyFuture) int {
	return payloadIf(wait, orbit.Select(f, futures...))
}

func payloadIf(wait *orbit.Future[int], winner orbit.AnyFuture) (payload int) {
	if winner == wait {
		payload, _ = wait.Get()
	}
	return payload
}

func liveAndReplayed(t *testing.T, name string, test func(x *fixture)) {
	for mode, maxIdle := range map[string]int{"live": 0, "replayed": -1} {
		t.Run(name+"/"+mode, func(t *testing.T) {
			x := newFixture(t)
			x.limits.MaxIdle = maxIdle
			test(x)
		})
	}
}

// leave returns an execution without a worker: once it has added this step, or else before its first activation.
func (x *fixture) leave(code code, step string) (r run) {
	x.release(code, orbit.Uses(remote))
	if step == "" {
		x.stop()
		return x.start(1)
	}
	r = x.start(1)
	r.await("StepAdded", step)
	x.stop()
	return r
}

func (x *fixture) finish(r run, code code, want int) {
	x.Helper()
	x.release(code, orbit.Uses(remote))
	r.wantResult(want)
}

func listenTo(f *flow, name string, signal orbit.Signal[int], digits *int, publishes bool) {
	orbit.Go(f, func(f *flow) (int, error) {
		for {
			n, _ := orbit.Wait(f, name, signal).Get()
			if *digits = *digits*10 + n; publishes {
				f.Publish("seen", *digits)
			}
		}
	})
}

func listenDuring(step func(f *flow), publishes bool) code {
	return func(f *flow, _ int) (digits int, _ error) {
		listenTo(f, "item", note, &digits, publishes)
		step(f)
		return digits, nil
	}
}

func digitsOf(next func() int) (digits int, _ error) {
	for n := next(); n > 0; n = next() {
		digits = digits*10 + n
	}
	return digits, nil
}

func TestOnlyTheSignalsBeforeATimerCount(t *testing.T) {
	sleep := func(f *flow) { f.Sleep("clock", 2*time.Second).Get() }
	bid := func(choose choice) code {
		return func(f *flow, _ int) (int, error) {
			deadline := f.Now().Add(2 * time.Second)
			f.SleepUntil("clock", deadline).Start()
			return digitsOf(func() int {
				wait := orbit.Wait(f, "bid", note)
				return choose(f, wait, wait, f.SleepUntil("end", deadline))
			})
		}
	}
	for name, code := range map[string]code{
		"Go": listenDuring(sleep, false), "Publish": listenDuring(sleep, true),
		"Race": bid(byRace), "Select": bid(bySelect),
	} {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.leave(code, "clock")
			r.send("note", 1, 2, 3)
			r.await("StepSucceeded", "clock")
			r.send("note", 4)
			x.finish(r, code, 123)
		})
	}
}

func TestTwoListenersGetTheirSignalsInOrder(t *testing.T) {
	code := func(f *flow, _ int) (digits int, _ error) {
		listenTo(f, "pause", note, &digits, false)
		listenTo(f, "resume", proceed, &digits, false)
		f.WaitUntil(func() bool { return digits > 99 })
		return digits, nil
	}
	for _, step := range []string{"resume", ""} {
		liveAndReplayed(t, "after "+step, func(x *fixture) {
			r := x.leave(code, step)
			r.send("note", 1, 2)
			r.send("proceed", 3)
			x.finish(r, code, 123)
		})
	}
}

func TestACloseOvertakesNoItem(t *testing.T) {
	closeFirst := func(choose choice) code {
		return func(f *flow, _ int) (int, error) {
			return digitsOf(func() int {
				closing := orbit.Wait(f, "close", proceed)
				item := orbit.Wait(f, "item", note)
				return choose(f, item, closing, item)
			})
		}
	}
	for name, code := range map[string]code{
		"Go":   listenDuring(func(f *flow) { orbit.Wait(f, "close", proceed).Get() }, false),
		"Race": closeFirst(byRace), "Select": closeFirst(bySelect),
	} {
		for _, step := range []string{"item", ""} {
			liveAndReplayed(t, name+" after "+step, func(x *fixture) {
				r := x.leave(code, step)
				r.send("note", 1, 2, 3)
				r.send("proceed", 0)
				r.send("note", 4)
				x.finish(r, code, 123)
			})
		}
	}
}

func TestACloseOvertakesNoHandlerThatReadsTheClock(t *testing.T) {
	for _, form := range []string{"listener", "scope", "task", "queue"} {
		code := func(f *flow, _ int) (int, error) {
			digits := 0
			var queue []func(*flow) (int, error)
			loop := func(f *flow) (int, error) {
				for {
					n, _ := orbit.Wait(f, "item", note).Get()
					handle := func(f *flow) (int, error) {
						f.Now()
						digits = 10*digits + n
						return 0, nil
					}
					switch form {
					case "task":
						orbit.Go(f, handle)
					case "queue":
						queue = append(queue, handle)
					default:
						handle(f)
					}
				}
			}
			if form == "queue" {
				orbit.Go(f, func(f *flow) (int, error) {
					for next := 0; ; next++ {
						f.WaitUntil(func() bool { return next < len(queue) })
						queue[next](f)
					}
				})
			}
			if form == "scope" {
				orbit.Scope(f, "listener", loop).Start()
			} else {
				orbit.Go(f, loop)
			}
			orbit.Wait(f, "close", proceed).Get()
			return digits, nil
		}
		liveAndReplayed(t, form, func(x *fixture) {
			r := x.leave(code, "")
			r.send("note", 1, 2, 3)
			r.send("proceed", 0)
			x.finish(r, code, 123)
		})
	}
}

func TestACloseOvertakesNoWaitThatNeedsAFurtherRequest(t *testing.T) {
	code := listenDuring(func(f *flow) {
		closing := orbit.Wait(f, "close", proceed).Start()
		first := orbit.Invoke(f, "large", remote, strings.Repeat("x", 600_000)).Start()
		second := orbit.Invoke(f, "large", remote, strings.Repeat("x", 600_000)).Start()
		closing.Get()
		first.Cancel()
		second.Cancel()
	}, false)
	x := newFixture(t)
	r := x.leave(code, "")
	r.send("note", 1, 2, 3)
	r.send("proceed", 0)
	x.finish(r, code, 123)
}

func TestAListenerGetsTheSignalsBeforeTheResultOfATask(t *testing.T) {
	code := listenDuring(func(f *flow) { orbit.Invoke(f, "remote", remote, "").Get() }, false)
	liveAndReplayed(t, "Invoke", func(x *fixture) {
		r := x.leave(code, "remote")
		r.send("note", 1, 2, 3)
		other := newFixture(x.T)
		worker, function := other.build(code, orbit.Uses(remote))
		orbit.Handle(worker, "remote", "1.0.0", func(context.Context, string) (int, error) { return 0, nil })
		other.serve(worker, function)
		r.await("StepSucceeded", "remote")
		r.send("note", 4)
		x.finish(r, code, 123)
	})
}

func TestSignalsAreReleasedWhileABodyHasTheOnlySlot(t *testing.T) {
	x, resume := newFixture(t), make(chan struct{})
	x.slots = 1
	code := func(f *flow, _ int) (int, error) {
		body := orbit.Step(f, "slow", func(context.Context, int) (int, error) { <-resume; return 0, nil }, 0).Start()
		digits, _ := digitsOf(func() int { n, _ := orbit.Wait(f, "item", note).Get(); return n })
		_, err := orbit.All(f, body, x.do(f, "queued"))
		return digits, err
	}
	r := x.leave(code, "")
	r.send("note", 1, 2, 3, 0)
	x.release(code, orbit.Uses(remote))
	r.await("StepAdded", "queued")
	close(resume)
	r.wantResult(123)
}

func TestTheSignalsThatASlowListenerLeavesAreListed(t *testing.T) {
	plain := func(f *flow) (int, error) { return orbit.Wait(f, "item", note).Get() }
	limited := func(choose choice) func(f *flow) (int, error) {
		return func(f *flow) (int, error) {
			wait := orbit.Wait(f, "item", note)
			return choose(f, wait, wait, f.Sleep("day", 24*time.Hour)), nil
		}
	}
	for name, wait := range map[string]func(f *flow) (int, error){
		"Wait": plain, "Race": limited(byRace), "Select": limited(bySelect),
		"Scope": func(f *flow) (int, error) { return orbit.Scope(f, "next", plain).Get() },
	} {
		liveAndReplayed(t, name, func(x *fixture) {
			resume := make(chan struct{})
			slow := func(context.Context, int) (int, error) { <-resume; return 0, nil }
			code := func(f *flow, _ int) (last int, _ error) {
				orbit.Go(f, func(f *flow) (int, error) {
					for {
						last, _ = wait(f)
						orbit.Step(f, "count", slow, 0).Get()
					}
				})
				f.Sleep("window", 10*time.Millisecond).Get()
				return last, nil
			}
			r := x.leave(code, "")
			r.send("note", 1, 2, 3)
			x.release(code, orbit.Uses(remote))
			r.await("StepSucceeded", "window")
			close(resume)
			r.wantResult(1)
			effects, err := node.Client.Stub().GetEffects(x.Context(), &apipb.GetEffectsRequest{ExecutionId: r.ID})
			check(x.T, err)
			var kinds []string
			for _, item := range effects.Ledgers[0].OpenItems {
				kinds = append(kinds, item.Kind)
			}
			equal(x.T, fmt.Sprint(kinds), "[dropped_signal dropped_signal]")
		})
	}
}

func TestASelectOverNewWaitsGetsTheSignalOfALoserFirst(t *testing.T) {
	liveAndReplayed(t, "Select", func(x *fixture) {
		resume := make(chan struct{})
		slow := func(context.Context, int) (int, error) { <-resume; return 0, nil }
		r := x.launch(func(f *flow, _ int) (digits int, _ error) {
			for range 4 {
				first := orbit.Select(f, orbit.Wait(f, "a", note), orbit.Wait(f, "b", proceed))
				n, _ := first.(*orbit.Future[int]).Get()
				digits = 10*digits + n
				orbit.Step(f, "slow", slow, 0).Get()
			}
			return digits, nil
		})
		r.send("note", 1)
		r.await("StepAdded", "slow")
		r.send("note", 2)
		r.send("proceed", 3)
		r.send("note", 4)
		close(resume)
		r.wantResult(1234)
	})
}

func TestACheckReplaysTheResultsInTheOrderOfTheirRelease(t *testing.T) {
	code := func(f *flow, _ int) (digits int, _ error) {
		listenTo(f, "item", note, &digits, false)
		orbit.Wait(f, "close", proceed).Get()
		return orbit.Invoke(f, "count", remote, fmt.Sprint(digits)).Get()
	}
	x := newFixture(t)
	r := x.leave(code, "")
	r.send("note", 1, 2, 3)
	r.send("proceed", 4)
	x.release(code, orbit.Uses(remote))
	r.await("StepAdded", "count")
	equal(t, x.checkCode(code, orbit.Uses(remote)), "passed ")
}
