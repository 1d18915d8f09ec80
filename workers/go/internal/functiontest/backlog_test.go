package functiontest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func stall(f *flow) { f.WaitUntil(func() bool { return false }) }

func awaitStop(f *flow) (int, error) { return orbit.Wait(f, "stop", proceed).Get() }

// newStallingTransfers returns a queue whose consumer finishes only the item 1.
func newStallingTransfers(x *fixture) *transfers {
	return &transfers{fixture: x, between: func(f *flow, n int) {
		if n > 1 {
			f.Publish("stuck", n)
			stall(f)
		}
	}}
}

// audit starts two listeners that run a step before they queue, so that no trial finds their signals unused.
func (q *transfers) audit(f *flow) {
	handle := func(f *flow, n int) {
		q.do(f, "audit").Get()
		q.queue = append(q.queue, n)
	}
	on(f, "add", note, handle)
	on(f, "import", other, handle)
}

// fill sends an item that the consumer finishes, one in which it stalls, and one that stays in its queue.
func (r run) fill() {
	r.t.Helper()
	r.send("note", 1)
	r.await("StepSucceeded", "credit")
	r.send("note", 2)
	r.await("StepAdded", "stuck")
	r.send("other", 3)
	r.await("StepAdded", "import@2")
}

// stops has the ways to start a consumer, and to stop it at the signal proceed.
var stops = map[string]func(f *flow, consume body){
	"scope returns": func(f *flow, consume body) {
		orbit.Scope(f, "outer", func(f *flow) (int, error) { orbit.Go(f, consume); return awaitStop(f) }).Get()
	},
	"iteration returns": func(f *flow, consume body) {
		orbit.Repeat(f, "outer", 0, func(f *flow, _, _ int) (int, bool, error) {
			orbit.Go(f, consume)
			awaitStop(f)
			return 0, true, nil
		}).Get()
	},
	"scope fails": func(f *flow, consume body) {
		isStopped := false
		scope := orbit.Scope(f, "outer", func(f *flow) (int, error) {
			orbit.Go(f, consume)
			f.WaitUntil(func() bool { return isStopped })
			return 0, orbit.Fail("NO", errors.New("no"))
		}).Start()
		awaitStop(f)
		isStopped = true
		scope.Get()
	},
	"scope is cancelled": func(f *flow, consume body) {
		defer orbit.Scope(f, "outer", func(f *flow) (int, error) { return orbit.Go(f, consume).Get() }).Start().Cancel()
		awaitStop(f)
	},
	"scope loses a race": func(f *flow, consume body) {
		orbit.Race(f, "first", orbit.Scope(f, "outer", consume), orbit.Wait(f, "stop", proceed)).Get()
	},
	"consumer is cancelled": func(f *flow, consume body) {
		defer orbit.Go(f, consume).Cancel()
		awaitStop(f)
	},
}

// stoppedTransfers returns a function whose listeners outlive their consumer.
func stoppedTransfers(x *fixture, stop func(*flow, body), consume func(*transfers, *flow) (int, error)) code {
	return func(f *flow, _ int) (int, error) {
		q := newStallingTransfers(x)
		q.audit(f)
		stop(f, func(f *flow) (int, error) { return consume(q, f) })
		return orbit.Wait(f, "close", proceed).Get()
	}
}

func TestAStoppedConsumerListsTheBacklogOfOuterListeners(t *testing.T) {
	forms := map[string]func(q *transfers, f *flow) (int, error){
		"loop": (*transfers).consume,
		"task per item": func(q *transfers, f *flow) (int, error) {
			for {
				q.awaitItem(f)
				task := &transfers{fixture: q.fixture, queue: q.queue[:1], between: q.between}
				q.queue = q.queue[1:]
				orbit.Go(f, task.book)
			}
		},
		"repeat": func(q *transfers, f *flow) (int, error) {
			return orbit.Repeat(f, "items", 0, func(f *flow, _, _ int) (int, bool, error) {
				q.awaitItem(f)
				_, err := q.book(f)
				return 0, false, err
			}).Get()
		},
	}
	for name, stop := range stops {
		for form, consume := range forms {
			liveAndReplayed(t, name+"/"+form, func(x *fixture) {
				r := x.launch(stoppedTransfers(x, stop, consume), orbit.Uses(other))
				r.fill()
				if form == "task per item" {
					// The last item has begun too. A stop during its debit would leave that step in doubt.
					r.await("StepAdded", "stuck@2")
				}
				r.send("proceed", 0)
				r.await("StepAdded", "close")
				r.wantListed("main.add@2 main.import@1")
				r.closeAndWant("main.", "add@2", "import@1")
			})
		}
	}
}

func TestAStoppedConsumerThatIsIdleListsNothing(t *testing.T) {
	for name, stop := range stops {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.launch(stoppedTransfers(x, stop, (*transfers).consume), orbit.Uses(other))
			r.send("note", 1)
			r.await("StepSucceeded", "credit")
			r.send("proceed", 0)
			r.closeAndWant("")
		})
	}
}

func TestAConsumerThatLosesARaceWithoutAWorkerListsItsBacklog(t *testing.T) {
	x := newFixture(t)
	code := stoppedTransfers(x, stops["scope loses a race"], (*transfers).consume)
	r := x.launch(code, orbit.Uses(other))
	r.fill()
	x.stop()
	r.send("proceed", 0)
	r.await("StepSucceeded", "stop")
	x.release(code, orbit.Uses(other))
	r.closeAndWant("main.", "add@2", "import@1")
}

func TestTheEndOfAScopeWaitsForTheConsumerOfAnOuterListener(t *testing.T) {
	liveAndReplayed(t, "Scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			isClosed := false
			q := &transfers{fixture: x, between: func(f *flow, _ int) { f.WaitUntil(func() bool { return isClosed }) }}
			q.listen(f, "add", note)
			return orbit.Scope(f, "outer", func(f *flow) (int, error) {
				orbit.Go(f, q.consume)
				defer func() { isClosed = true }()
				return awaitStop(f)
			}).Get()
		})
		r.send("note", 1, 2)
		r.await("StepSucceeded", "debit")
		r.await("StepAdded", "add@3")
		r.closeAndWant("")
		x.wantEffects("-1 +1 -2 +2")
	})
}

func TestAStoppedPipelineListsTheSignalsOfBothQueues(t *testing.T) {
	endings(t, "Go", func(x *fixture, launch func(code) run, path string) {
		released := make(chan struct{})
		validate := func(ctx context.Context, n int) (int, error) {
			select {
			case <-released:
				return n, nil
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		r := launch(func(f *flow, _ int) (int, error) {
			first, second := &transfers{fixture: x}, newStallingTransfers(x)
			first.listen(f, "add", note)
			first.listen(f, "import", other)
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					first.awaitItem(f)
					orbit.Step(f, "check", validate, first.queue[0]).Get()
					second.queue, first.queue = append(second.queue, first.queue[0]), first.queue[1:]
				}
			})
			orbit.Go(f, second.consume)
			return orbit.Wait(f, "close", proceed).Get()
		})
		// Both listeners finish while the second consumer is still idle.
		r.send("note", 2)
		r.await("StepAdded", "check")
		r.send("other", 3)
		r.await("StepSucceeded", "import@1")
		close(released)
		r.await("StepSucceeded", "check@2")
		r.closeAndWant(path, "add@1", "import@1")
	})
}

func TestAStoppedConsumerListsNoSignalOfTheMainCode(t *testing.T) {
	endings(t, "Race", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			q := newStallingTransfers(x)
			orbit.Go(f, func(f *flow) (int, error) {
				n, _ := orbit.Wait(f, "add", note).Get()
				q.queue = append(q.queue, n)
				return 0, nil
			})
			orbit.Go(f, q.consume)
			orbit.Wait(f, "open", other).Get()
			for {
				end := orbit.Wait(f, "close", proceed)
				if winner, _ := orbit.Race(f, "next", orbit.Wait(f, "own", note), end).Get(); winner == end {
					return end.Get()
				}
				x.do(f, "use").Get()
			}
		})
		r.send("note", 2)
		r.await("StepAdded", "stuck")
		r.send("other", 0)
		r.send("note", 3)
		r.await("StepSucceeded", "use")
		r.closeAndWant(path, "add@1")
	})
}

func TestAStoppedConsumerListsTheSignalsOfListenersInScopes(t *testing.T) {
	liveAndReplayed(t, "Scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := newStallingTransfers(x)
			listen := func(name string, signal orbit.Signal[int]) {
				orbit.Scope(f, name+"s", func(f *flow) (int, error) {
					for {
						n, _ := orbit.Wait(f, name, signal).Get()
						x.do(f, "audit").Get()
						q.queue = append(q.queue, n)
					}
				}).Start()
			}
			listen("add", note)
			listen("import", other)
			stops["scope returns"](f, q.consume)
			return orbit.Wait(f, "close", proceed).Get()
		}, orbit.Uses(other))
		r.fill()
		r.send("proceed", 0)
		r.await("StepAdded", "close")
		r.wantListed("main.adds@1.add@2 main.imports@1.import@1")
	})
}

func TestWokenCodeMayStopItsOwnTasks(t *testing.T) {
	hang := func(f *flow) (int, error) { f.Sleep("hour", time.Hour).Get(); return 0, nil }
	forms := map[string]func(f *flow){
		"cancel":     func(f *flow) { defer orbit.Go(f, hang).Cancel(); f.Now() },
		"time limit": func(f *flow) { orbit.Race(f, "limit", orbit.Scope(f, "item", hang), f.Sleep("end", 0)).Get() },
		"scope": func(f *flow) {
			orbit.Scope(f, "item", func(f *flow) (int, error) {
				defer orbit.Go(f, hang).Cancel()
				f.Now()
				return 0, nil
			}).Get()
		},
	}
	for name, work := range forms {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, between: func(f *flow, _ int) { work(f) }}
				q.listen(f, "add", note)
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			r.await("StepSucceeded", "credit")
			r.closeAndWant(path)
		})
	}
}

func TestAScopeThatAnOuterListenerHasWokenListsNothingAtItsReturn(t *testing.T) {
	liveAndReplayed(t, "Scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x}
			q.listen(f, "add", note)
			return orbit.Scope(f, "outer", func(f *flow) (int, error) {
				q.awaitItem(f)
				orbit.Go(f, func(f *flow) (int, error) { x.do(f, "watch").Get(); stall(f); return 0, nil })
				return awaitStop(f)
			}).Get()
		})
		r.send("note", 1)
		r.await("StepSucceeded", "watch")
		r.closeAndWant("")
	})
}

func TestAFailureOfTheFunctionLeavesTheBacklogToARedrive(t *testing.T) {
	liveAndReplayed(t, "Scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := newStallingTransfers(x)
			q.audit(f)
			return orbit.Scope(f, "outer", func(f *flow) (int, error) {
				orbit.Go(f, q.consume)
				awaitStop(f)
				return 0, orbit.Fail("NO", errors.New("no"))
			}).Get()
		}, orbit.Uses(other))
		r.fill()
		r.send("proceed", 0)
		r.await("WorkflowFailed", "")
		equal(x.T, len(r.listed()), 0)
	})
}

func TestAConsumerThatHasHadAnApprovalForItsInputListsItsNextItem(t *testing.T) {
	for name, isBusy := range map[string]bool{"idle": false, "busy": true} {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, queue: []int{9}}
				q.between = func(f *flow, _ int) { orbit.Wait(f, "approve", other).Get() }
				q.listen(f, "add", note)
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			if isBusy {
				r.send("note", 1)
				r.await("StepAdded", "add@2")
			}
			r.send("other", 0)
			r.await("StepSucceeded", "credit")
			if !isBusy {
				r.send("note", 1)
			}
			r.await("StepAdded", "approve@2")
			r.closeAndWant(path, "add@1")
		})
	}
}

func TestAListenerThatHasPausedIsIdleAtItsWait(t *testing.T) {
	endings(t, "Go", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			isPaused := false
			on(f, "resume", other, func(f *flow, _ int) { x.do(f, "audit").Get(); isPaused = false })
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					f.WaitUntil(func() bool { return !isPaused })
					orbit.Wait(f, "add", note).Get()
					isPaused = true
					x.do(f, "book").Get()
				}
			})
			return orbit.Wait(f, "close", proceed).Get()
		})
		for round := range 2 {
			r.send("note", 1)
			r.await("StepSucceeded", fmt.Sprint("book@", round+1))
			r.send("other", 0)
		}
		r.await("StepAdded", "add@3")
		r.closeAndWant(path)
	})
}
