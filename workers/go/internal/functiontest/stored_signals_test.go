package functiontest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

type (
	future = orbit.Future[int]
	body   = func(f *flow) (int, error)
)

// eachMode runs a test with a function that stays in memory, and with one that is replayed after each wait.
func eachMode(t *testing.T, name string, test func(x *fixture)) {
	for mode, maxIdle := range map[string]int{"live": 0, "replayed": -1} {
		t.Run(name+"/"+mode, func(t *testing.T) {
			x := newFixture(t)
			x.limits.MaxIdle = maxIdle
			test(x)
		})
	}
}

var starters = map[string]func(f *flow, code body) *future{
	"Go":    func(f *flow, code body) *future { return orbit.Go(f, code) },
	"Scope": func(f *flow, code body) *future { return orbit.Scope(f, "store", code).Start() },
}

// store returns code that adds one note to an outer variable.
func store(total *int) body {
	return func(f *flow) (int, error) {
		n, err := orbit.Wait(f, "item", note).Get()
		*total += n
		return 0, err
	}
}

func thenSleep(code body) body {
	return func(f *flow) (int, error) {
		code(f)
		_, err := f.Sleep("hour", time.Hour).Get()
		return 0, err
	}
}

// addRest adds the notes in the buffer to the total. A step and a sleep follow, so that a replay must agree.
func (x *fixture) addRest(f *flow, total *int) (int, error) {
	for {
		n, err := orbit.Wait(f, "rest", note, orbit.Timeout(100*time.Millisecond)).Get()
		if err != nil {
			break
		}
		*total += n
	}
	orbit.Step(f, "book", x.effect, fmt.Sprint("book", *total)).Get()
	f.Sleep("pause", 20*time.Millisecond).Get()
	return *total, nil
}

// sendAndProceed sends the notes, and then the signal proceed when the code has had time to store them.
func (r run) sendAndProceed(notes ...any) {
	r.await("StepAdded", "gate")
	r.send("note", notes...)
	r.await("StepSucceeded", "item")
	time.Sleep(50 * time.Millisecond)
	r.send("proceed", 0)
}

func gate(f *flow) { orbit.Wait(f, "gate", proceed).Get() }

func TestAReplacedLoserStoresItsSignalOnce(t *testing.T) {
	for kind, start := range starters {
		for _, count := range []int{1, 2} {
			if kind == "Go" && count == 2 {
				continue // It keeps both.
			}
			eachMode(t, fmt.Sprint(kind, count), func(x *fixture) {
				r := x.launch(func(f *flow, _ int) (total int, _ error) {
					loser := start(f, func(f *flow) (int, error) {
						for range count {
							store(&total)(f)
						}
						return 0, nil
					})
					orbit.Select(f, loser, f.Sleep("limit", 0))
					gate(f)
					return x.addRest(f, &total)
				})
				r.sendAndProceed(7, 10)
				r.wantResult(17)
				x.wantEffects("book17")
			})
		}
	}
}

func TestAStoppedBlockStoresItsSignalOnce(t *testing.T) {
	stops := map[string]func(f *flow, code body){
		"cancel": func(f *flow, code body) {
			scope := orbit.Scope(f, "store", code).Start()
			gate(f)
			scope.Cancel()
		},
		"cancel of a race": func(f *flow, code body) {
			race := orbit.Race(f, "race", orbit.Scope(f, "store", code), f.Sleep("day", 24*time.Hour)).Start()
			gate(f)
			race.Cancel()
		},
		"return": func(f *flow, code body) {
			orbit.Scope(f, "outer", func(f *flow) (int, error) {
				orbit.Select(f, orbit.Scope(f, "store", code), f.Sleep("limit", 0))
				gate(f)
				return 0, nil
			}).Get()
		},
	}
	for name, stop := range stops {
		eachMode(t, name, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (total int, _ error) {
				stop(f, thenSleep(store(&total)))
				return x.addRest(f, &total)
			})
			r.sendAndProceed(7)
			r.wantResult(7)
			x.wantEffects("book7")
		})
	}
}

func TestALoserStoresItsSignalOnceAcrossRuns(t *testing.T) {
	for kind, start := range starters {
		eachMode(t, kind, func(x *fixture) {
			r := x.launch(func(f *flow, total int) (int, error) {
				if f.Run() > 1 {
					return x.addRest(f, &total)
				}
				orbit.Select(f, start(f, store(&total)), f.Sleep("limit", 0))
				gate(f)
				return 0, f.ContinueAsNew(&total)
			})
			r.sendAndProceed(7)
			r.wantRedriven(8)
		})
	}
}

func TestAStoredSignalThatTheCodeHasUsedStaysConsumed(t *testing.T) {
	uses := map[string]func(x *fixture, f *flow, total *int){
		"step": func(x *fixture, f *flow, total *int) {
			gate(f)
			orbit.Step(f, "pay", x.effect, fmt.Sprint("pay", *total)).Get()
		},
		"result": func(_ *fixture, f *flow, total *int) {
			gate(f)
			*total, _ = orbit.Scope(f, "copy", func(*flow) (int, error) { return *total, nil }).Get()
		},
		"condition": func(_ *fixture, f *flow, total *int) {
			orbit.Wait(f, "gate", proceed).Start()
			f.WaitUntil(func() bool { return *total > 0 })
		},
	}
	for name, use := range uses {
		for _, kind := range []string{"Go", "Scope", "open Scope"} {
			eachMode(t, name+"/"+kind, func(x *fixture) {
				r := x.launch(func(f *flow, _ int) (total int, _ error) {
					start, code := starters[kind], store(&total)
					if start == nil {
						start, code = starters["Scope"], thenSleep(code)
					}
					orbit.Select(f, start(f, code), f.Sleep("limit", 0))
					use(x, f, &total)
					return x.addRest(f, &total)
				})
				r.sendAndProceed(7)
				r.wantResult(7)
				items := 0
				if kind != "Go" {
					r.await("StepAdded", "unhandled_signal")
					items++
				}
				if name == "condition" {
					items++ // No code reads the gate.
				}
				equal(x.T, r.openItems(), items)
			})
		}
	}
}

func TestABranchStoresTheSignalOfAnInnerBlockOnce(t *testing.T) {
	blocks := map[string]body{
		"Race": func(f *flow) (int, error) {
			item := orbit.Wait(f, "item", note)
			orbit.Race(f, "inner", item, f.Sleep("day", 24*time.Hour)).Get()
			return item.Get()
		},
		"Scope": func(f *flow) (int, error) {
			return orbit.Scope(f, "inner", func(f *flow) (int, error) { return orbit.Wait(f, "item", note).Get() }).Get()
		},
	}
	for kind, block := range blocks {
		eachMode(t, kind, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (total int, _ error) {
				branch := orbit.Scope(f, "branch", thenSleep(func(f *flow) (int, error) {
					n, err := block(f)
					total += n
					return 0, err
				}))
				orbit.Race(f, "outer", branch, orbit.Wait(f, "gate", proceed)).Get()
				return x.addRest(f, &total)
			})
			r.sendAndProceed(7)
			r.wantResult(7)
		})
	}
}

func TestABranchThatReturnsTooLateStoresItsSignalOnce(t *testing.T) {
	x, received, resume := newFixture(t), make(chan bool, 10), make(chan struct{})
	r := x.launch(func(f *flow, _ int) (total int, _ error) {
		branch := orbit.Scope(f, "branch", func(f *flow) (int, error) {
			store(&total)(f)
			received <- true
			<-resume
			return 0, nil
		})
		orbit.Race(f, "outer", branch, orbit.Wait(f, "gate", proceed)).Get()
		return x.addRest(f, &total)
	})
	r.send("note", 7)
	<-received
	r.send("proceed", 0)
	r.await("SignalReturned", "item")
	close(resume)
	r.wantResult(7)
}

func TestALoserInsideABranchStoresItsSignalOnce(t *testing.T) {
	eachMode(t, "Go", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (total int, _ error) {
			branch := orbit.Scope(f, "branch", func(f *flow) (int, error) {
				orbit.Select(f, orbit.Go(f, store(&total)), f.Sleep("limit", 0))
				gate(f)
				return 0, nil
			})
			orbit.Race(f, "outer", branch, f.Sleep("day", 24*time.Hour)).Get()
			return x.addRest(f, &total)
		})
		r.sendAndProceed(7)
		r.wantResult(7)
	})
}

func TestALoopOverTwoHelpersStoresEachSignalOnce(t *testing.T) {
	for kind, start := range starters {
		eachMode(t, kind, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (total int, _ error) {
				for range 25 {
					orbit.Select(f, start(f, store(&total)), orbit.Wait(f, "gate", proceed))
					x.do(f, "tick").Get()
				}
				return x.addRest(f, &total)
			})
			for range 25 {
				r.send("proceed", 0)
				r.send("note", 1)
			}
			r.wantResult(25)
		})
	}
}

func TestALoserStoresItsSignalOnceInALargeRun(t *testing.T) {
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (total int, _ error) {
		for range 6 {
			orbit.Scope(f, "large", func(*flow) ([]byte, error) { return make([]byte, 600<<10), nil }).Get()
		}
		orbit.Select(f, orbit.Go(f, store(&total)), f.Sleep("limit", 0))
		gate(f)
		return x.addRest(f, &total)
	})
	r.sendAndProceed(7)
	r.wantResult(7)
}

func TestABlockThatIsCancelledAtAFailureStoresItsSignalOnceAfterARedrive(t *testing.T) {
	var isFixed atomic.Bool
	pay := func(context.Context, int) (int, error) {
		if isFixed.Load() {
			return 0, nil
		}
		return 0, orbit.Fail("DECLINED", nil).Final()
	}
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (total int, _ error) {
		scope := orbit.Scope(f, "store", thenSleep(store(&total))).Start()
		gate(f)
		_, err := orbit.Step(f, "pay", pay, 0).Get()
		if scope.Cancel(); err != nil {
			return 0, err
		}
		return x.addRest(f, &total)
	})
	r.sendAndProceed(7)
	r.await("WorkflowFailed", "")
	isFixed.Store(true)
	r.redrive()
	r.wantRedriven(7)
}

func TestACancelledRaceOrRepeatKeepsASignalThatTheCodeHasUsed(t *testing.T) {
	blocks := map[string]func(f *flow, total *int) orbit.AnyFuture{
		"Race": func(f *flow, total *int) orbit.AnyFuture {
			branch := orbit.Scope(f, "store", thenSleep(store(total)))
			return orbit.Race(f, "race", branch, f.Sleep("day", 24*time.Hour)).Start()
		},
		"Repeat": func(f *flow, total *int) orbit.AnyFuture {
			return orbit.Repeat(f, "rounds", 0, func(f *flow, _, round int) (int, bool, error) {
				if round == 1 {
					store(total)(f)
				} else {
					f.Sleep("hour", time.Hour).Get()
				}
				return 0, false, nil
			}).Start()
		},
	}
	for kind, start := range blocks {
		eachMode(t, kind, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (total int, _ error) {
				block := start(f, &total)
				gate(f)
				orbit.Step(f, "pay", x.effect, fmt.Sprint("pay", total)).Get()
				block.Cancel()
				return x.addRest(f, &total)
			})
			r.sendAndProceed(7)
			r.wantResult(7)
			x.wantEffects("pay7 book7")
		})
	}
}

func TestABodyRunsOnceWhileASignalGoesBack(t *testing.T) {
	x, resume := newFixture(t), make(chan struct{})
	slow := func(ctx context.Context, text string) (int, error) { <-resume; return x.effect(ctx, text) }
	r := x.launch(func(f *flow, _ int) (total int, _ error) {
		pay := orbit.Step(f, "pay", slow, "pay").Start()
		scope := orbit.Scope(f, "store", thenSleep(store(&total))).Start()
		gate(f)
		scope.Cancel()
		pay.Get()
		return x.addRest(f, &total)
	})
	r.sendAndProceed(7)
	r.await("SignalReturned", "item")
	close(resume)
	r.wantResult(7)
	x.wantEffects("pay book7")
}
