package functiontest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func TestALoopOverTwoSignalsGetsEachOnce(t *testing.T) {
	choices := map[string]func(f *flow, a, b *orbit.Future[int]) orbit.AnyFuture{
		"Select": func(f *flow, a, b *orbit.Future[int]) orbit.AnyFuture { return orbit.Select(f, a, b) },
		"Race": func(f *flow, a, b *orbit.Future[int]) orbit.AnyFuture {
			winner, _ := orbit.Race(f, "next", a, b).Get()
			return winner
		},
	}
	for name, choose := range choices {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			x.limits.MaxIdle = -1
			code := func(f *flow, _ int) (total int, _ error) {
				for range 10 {
					first := choose(f, orbit.Wait(f, "a", note), orbit.Wait(f, "b", proceed))
					value, _ := first.(*orbit.Future[int]).Get()
					total += value
				}
				return total, nil
			}
			x.release(code)
			x.stop()
			r := x.start(1)
			r.send("note", 1, 2, 4, 8, 16)
			r.send("proceed", 32, 64, 128, 256, 512)
			x.release(code)
			r.wantResult(1023)
		})
	}
}

// launchAfterSignals is like launch, but the code first runs when the buffer has a note of 1 and a proceed of 2.
func (x *fixture) launchAfterSignals(code code) run {
	x.Helper()
	x.release(code)
	x.stop()
	r := x.start(1)
	r.send("note", 1)
	r.send("proceed", 2)
	x.release(code)
	return r
}

func TestTheLoserOfASelectLeavesNoSignalInARace(t *testing.T) {
	waits := map[string]func(f *flow) *orbit.Future[int]{
		"Wait": func(f *flow) *orbit.Future[int] { return orbit.Wait(f, "second", proceed) },
		"Go": func(f *flow) *orbit.Future[int] {
			return orbit.Go(f, func(f *flow) (int, error) { return orbit.Wait(f, "second", proceed).Get() })
		},
	}
	for kind, wait := range waits {
		for _, end := range []string{"loses", "reads", "cancels", "waits anew"} {
			for _, maxIdle := range []int{0, -1} {
				t.Run(fmt.Sprint(kind, "/", end, "/", maxIdle), func(t *testing.T) {
					x := newFixture(t)
					x.limits.MaxIdle = maxIdle
					next := func(f *flow) (int, error) {
						return orbit.Wait(f, "next", proceed, orbit.Timeout(2*time.Second)).Get()
					}
					branch := func(f *flow) (int, error) {
						first := orbit.Wait(f, "first", note).Start()
						second := wait(f)
						orbit.Select(f, first, second)
						x.do(f, "pay").Get()
						switch end {
						case "loses":
							return orbit.Wait(f, "never", note).Get()
						case "reads":
							return second.Get()
						case "cancels":
							second.Cancel()
							if _, err := second.Get(); err == nil {
								return 0, nil
							}
						}
						return next(f)
					}
					code := func(f *flow, _ int) (int, error) {
						limit := time.Hour
						if end == "loses" {
							limit = 500 * time.Millisecond
						}
						scope := orbit.Scope(f, "branch", branch)
						if winner, _ := orbit.Race(f, "race", scope, f.Sleep("limit", limit)).Get(); winner == scope {
							return scope.Get()
						}
						return next(f)
					}
					x.launchAfterSignals(code).wantResult(2)
				})
			}
		}
	}
}

func TestALoserTakesNoSignalWhileItsBlockActsAndIsStopped(t *testing.T) {
	listen := func(f *flow) *orbit.Future[int] { return orbit.Wait(f, "listen", note) }
	losers := map[string]func(f *flow) *orbit.Future[int]{
		"Wait": listen,
		"Go": func(f *flow) *orbit.Future[int] {
			return orbit.Go(f, func(f *flow) (int, error) { return listen(f).Get() })
		},
	}
	for kind, loser := range losers {
		for _, end := range []string{"cancel", "return"} {
			t.Run(kind+"/"+end, func(t *testing.T) {
				x, stop := newFixture(t), orbit.SignalRef[int]("stop")
				stopping, resume := make(chan bool, 10), make(chan struct{})
				outer := func(f *flow) (int, error) {
					block := orbit.Scope(f, "block", func(f *flow) (int, error) {
						orbit.Select(f, loser(f), orbit.Wait(f, "act", proceed))
						return x.do(f, "pay").Get()
					})
					orbit.Select(f, block, orbit.Wait(f, "stop", stop))
					stopping <- true
					<-resume
					if end == "cancel" {
						block.Cancel()
					}
					return 0, nil
				}
				code := func(f *flow, _ int) (int, error) {
					orbit.Scope(f, "outer", outer).Get()
					return orbit.Wait(f, "next", note, orbit.Timeout(time.Second)).Get()
				}
				r := x.launch(code, orbit.Uses(stop))
				r.await("StepAdded", "listen")
				x.stop()
				r.send("proceed", 0)
				r.send("stop", 0)
				x.release(code, orbit.Uses(stop))
				<-stopping
				r.send("note", 7)
				close(resume)
				r.wantResult(7)
			})
		}
	}
}

func TestTheReturnOfABranchWaitsForAListenerThatSleepsFirst(t *testing.T) {
	x := newFixture(t)
	code := func(f *flow, _ int) (int, error) {
		branch := orbit.Scope(f, "branch", func(f *flow) (int, error) {
			orbit.Go(f, func(f *flow) (int, error) {
				orbit.Wait(f, "add", note).Get()
				f.Sleep("pause", 200*time.Millisecond).Get()
				return x.do(f, "pay").Get()
			})
			f.Now()
			return orbit.Wait(f, "stop", proceed).Get()
		})
		orbit.Race(f, "first", branch, f.Sleep("hour", time.Hour)).Get()
		return branch.Get()
	}
	x.launchAfterSignals(code).wantResult(2)
	x.wantEffects("pay")
}

func TestAReturnWaitsForTheListener(t *testing.T) {
	x, resume := newFixture(t), make(chan struct{})
	slow := func(ctx context.Context, text string) (int, error) { <-resume; return x.effect(ctx, text) }
	r := x.launch(func(f *flow, _ int) (int, error) {
		orbit.Go(f, func(f *flow) (int, error) {
			for {
				n, _ := orbit.Wait(f, "transfer", note).Get()
				orbit.Step(f, "debit", slow, fmt.Sprint("debit", n)).Get()
				orbit.Step(f, "credit", x.effect, fmt.Sprint("credit", n)).Get()
			}
		})
		return orbit.Wait(f, "close", proceed).Get()
	})
	r.send("note", 1, 2)
	r.await("StepDispatched", "debit")
	r.send("proceed", 5)
	r.await("StepSucceeded", "close")
	close(resume)
	r.wantResult(5)
	x.wantEffects("debit1 credit1")
}

func TestAReturnWaitsForAListenerWhoseWaitHasTimedOut(t *testing.T) {
	waits := map[string]func(f *flow){
		"Timeout": func(f *flow) { orbit.Wait(f, "answer", note, orbit.Timeout(time.Millisecond)).Get() },
		"Select":  func(f *flow) { orbit.Select(f, orbit.Wait(f, "answer", note), f.Sleep("limit", 0)) },
	}
	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			x, resume := newFixture(t), make(chan struct{})
			slow := func(ctx context.Context, text string) (int, error) { <-resume; return x.effect(ctx, text) }
			r := x.launch(func(f *flow, _ int) (int, error) {
				orbit.Go(f, func(f *flow) (int, error) {
					for {
						wait(f)
						orbit.Step(f, "remind", slow, "remind").Get()
					}
				})
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.await("StepDispatched", "remind")
			r.send("proceed", 5)
			r.await("StepSucceeded", "close")
			close(resume)
			r.wantResult(5)
			x.wantEffects("remind")
		})
	}
}

func TestASignalDuringAFailureReachesTheListenerAfterARedrive(t *testing.T) {
	for _, kind := range []string{"Go", "Scope"} {
		t.Run(kind, func(t *testing.T) {
			var isFixed atomic.Bool
			failing, resume := make(chan bool, 10), make(chan struct{})
			pay := func(context.Context, int) (int, error) {
				if isFixed.Load() {
					return 0, nil
				}
				return 0, orbit.Fail("DECLINED", nil).Final()
			}
			listen := func(f *flow) (int, error) { return orbit.Wait(f, "listen", note).Get() }
			r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
				var listener *orbit.Future[int]
				if kind == "Go" {
					listener = orbit.Go(f, listen)
				} else {
					listener = orbit.Scope(f, "block", listen).Start()
				}
				f.Now()
				if _, err := orbit.Step(f, "pay", pay, 0).Get(); err != nil {
					failing <- true
					<-resume
					return 0, err
				}
				return listener.Get()
			})
			<-failing
			r.send("note", 7)
			close(resume)
			r.await("SignalReturned", "listen")
			r.await("WorkflowFailed", "")
			isFixed.Store(true)
			r.redrive()
			r.wantRedriven(7)
		})
	}
}

func TestASignalDuringTheFailureOfAnotherBranchReachesTheNextWait(t *testing.T) {
	failing, resume := make(chan bool, 10), make(chan struct{})
	r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
		payment := orbit.Scope(f, "payment", func(f *flow) (int, error) {
			orbit.Wait(f, "ready", proceed).Get()
			failing <- true
			<-resume
			return 0, orbit.Fail("DECLINED", nil)
		})
		other := orbit.Scope(f, "other", func(f *flow) (int, error) { return orbit.Wait(f, "listen", note).Get() })
		orbit.Race(f, "first", payment, other).Get()
		return orbit.Wait(f, "next", note, orbit.Timeout(time.Second)).Get()
	})
	r.send("proceed", 0)
	<-failing
	r.send("note", 7)
	close(resume)
	r.wantResult(7)
}

// collect stores signals in a variable until the signal proceed, and then adds the next one.
func collect(onSignal func()) code {
	return func(f *flow, _ int) (total int, _ error) {
		all := orbit.Scope(f, "all", func(f *flow) (int, error) {
			for {
				n, _ := orbit.Wait(f, "item", note).Get()
				total += n
				onSignal()
			}
		})
		orbit.Race(f, "window", all, orbit.Wait(f, "close", proceed)).Get()
		next, _ := orbit.Wait(f, "next", note).Get()
		return total + next, nil
	}
}

func TestALoserNeverKeepsASignalThatWentBack(t *testing.T) {
	t.Run("while no worker runs", func(t *testing.T) {
		x := newFixture(t)
		r := x.launch(collect(func() {}))
		r.await("StepAdded", "item")
		x.stop()
		r.send("note", 7)
		r.send("proceed", 1)
		r.await("SignalReturned", "item")
		x.release(collect(func() {}))
		r.wantResult(7)
	})
	t.Run("while the code runs", func(t *testing.T) {
		received, resume := make(chan bool, 10), make(chan struct{})
		r := newFixture(t).launch(collect(func() { received <- true; <-resume }))
		r.send("note", 7)
		<-received
		r.send("proceed", 1)
		r.await("SignalReturned", "item")
		close(resume)
		r.wantResult(7)
	})
	t.Run("before the worker reads the result", func(t *testing.T) {
		nudge, nudged, resume := orbit.SignalRef[int]("nudge"), make(chan bool, 10), make(chan struct{})
		r := newFixture(t).launch(func(f *flow, input int) (int, error) {
			orbit.Go(f, func(f *flow) (int, error) {
				orbit.Wait(f, "nudge", nudge).Get()
				nudged <- true
				<-resume // The worker asks for no result while the code runs.
				return 0, nil
			})
			return collect(func() {})(f, input)
		}, orbit.Uses(nudge))
		r.await("StepAdded", "item")
		r.send("nudge", 1)
		<-nudged
		r.send("note", 7)
		r.send("proceed", 1)
		r.await("SignalReturned", "item")
		close(resume)
		r.wantResult(7)
	})
}
