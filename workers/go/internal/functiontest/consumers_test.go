package functiontest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

// transfers is a queue that a listener fills with notes. Its consumer books a debit and a credit for each.
type transfers struct {
	*fixture
	queue []int
	// between runs after each debit.
	between func(f *flow, n int)
}

func (q *transfers) listen(f *flow, name string, signal orbit.Signal[int]) {
	on(f, name, signal, func(_ *flow, n int) { q.queue = append(q.queue, n) })
}

func (q *transfers) awaitItem(f *flow) (int, error) {
	f.WaitUntil(func() bool { return len(q.queue) > 0 })
	return 0, nil
}

func (q *transfers) book(f *flow) (int, error) {
	n := q.queue[0]
	q.queue = q.queue[1:]
	orbit.Step(f, "debit", q.effect, fmt.Sprint("-", n)).Get()
	q.between(f, n)
	return orbit.Step(f, "credit", q.effect, fmt.Sprint("+", n)).Get()
}

func (q *transfers) consume(f *flow) (int, error) {
	for {
		q.awaitItem(f)
		q.book(f)
	}
}

// endings runs a test for each way to end. Its function runs the body, which must return 2, in its first run.
func endings(t *testing.T, name string, test func(x *fixture, launch func(body code) run, path string)) {
	for end, path := range map[string]string{"return": "main.", "continue": "main.", "scope": "main.outer@1."} {
		liveAndReplayed(t, name+"/"+end, func(x *fixture) {
			test(x, func(body code) run {
				return x.launch(func(f *flow, input int) (int, error) {
					switch {
					case f.Run() > 1:
						return input, nil
					case end == "scope":
						defer func() { f.Sleep("replay", time.Millisecond).Get() }()
						return orbit.Scope(f, "outer", func(f *flow) (int, error) { return body(f, input) }).Get()
					case end == "continue":
						n, _ := body(f, input)
						return 0, f.ContinueAsNew(n)
					}
					return body(f, input)
				}, orbit.Uses(other))
			}, path)
		})
	}
}

// closeAndWant ends the body, and compares the listed waits.
func (r run) closeAndWant(path string, waits ...string) {
	r.t.Helper()
	r.send("proceed", 2)
	for update, err := range r.Stream(r.t.Context(), orbit.StreamOptions{Run: 1}) {
		check(r.t, err)
		if text := string(update.Event.JSON); update.Event.Type == "StepSuspended" {
			r.t.Fatal(text)
		} else if update.Event.Type == "WorkflowCompleted" || strings.Contains(text, "continue_as_new") {
			break
		}
	}
	r.wantRedriven(2)
	var keys []string
	for _, wait := range waits {
		keys = append(keys, path+wait)
	}
	r.wantListed(strings.Join(keys, " "))
}

func TestTheEndWaitsUntilAConsumerHasDrainedItsQueue(t *testing.T) {
	forms := map[string]func(q *transfers, f *flow){
		"Go":    func(q *transfers, f *flow) { orbit.Go(f, q.consume) },
		"Scope": func(q *transfers, f *flow) { orbit.Scope(f, "consumer", q.consume).Start() },
		"Repeat": func(q *transfers, f *flow) {
			orbit.Repeat(f, "items", 0, func(f *flow, _, _ int) (int, bool, error) {
				q.awaitItem(f)
				_, err := q.book(f)
				return 0, false, err
			}).Start()
		},
		"wait in a helper": func(q *transfers, f *flow) {
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					orbit.Go(f, q.awaitItem).Get()
					q.book(f)
				}
			})
		},
		"wait in a race": func(q *transfers, f *flow) {
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					orbit.Race(f, "next", orbit.Scope(f, "item", q.awaitItem), f.Sleep("day", 24*time.Hour)).Get()
					q.book(f)
				}
			})
		},
		"busy at the first signal": func(q *transfers, f *flow) {
			orbit.Go(f, func(f *flow) (int, error) {
				for len(q.queue) == 0 {
					f.Now()
				}
				return q.consume(f)
			})
		},
	}
	for name, begin := range forms {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				isClosed := false
				q := &transfers{fixture: x, between: func(f *flow, _ int) {
					f.WaitUntil(func() bool { return isClosed })
					f.Sleep("clearing", time.Millisecond).Get()
				}}
				q.listen(f, "add", note)
				begin(q, f)
				defer func() { isClosed = true }()
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1, 2, 3)
			r.await("StepSucceeded", "debit")
			r.closeAndWant(path)
			x.wantEffects("-1 +1 -2 +2 -3 +3")
		})
	}
}

func TestTheEndListsTheBacklogOfAConsumerThatItStops(t *testing.T) {
	stalls := map[string]func(f *flow, n int){
		"condition": func(f *flow, _ int) { f.WaitUntil(func() bool { return false }) },
		"condition in a scope": func(f *flow, _ int) {
			orbit.Scope(f, "check", func(f *flow) (int, error) {
				f.WaitUntil(func() bool { return false })
				return 0, nil
			}).Get()
		},
		"approval": func(f *flow, _ int) { orbit.Wait(f, "approve", other).Get() },
		"endless poll": func(f *flow, _ int) {
			for {
				f.Sleep("poll", time.Millisecond).Get()
			}
		},
	}
	for name, stall := range stalls {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, between: stall}
				q.listen(f, "add", note)
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1, 2)
			r.await("StepSucceeded", "debit")
			r.closeAndWant(path, "add@1", "add@2")
			x.wantEffects("-1")
		})
	}
}

func TestAStoppedConsumerListsTheItemOfASecondListener(t *testing.T) {
	for name, isLate := range map[string]bool{"at once": false, "after the debit": true} {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x}
				q.between = func(f *flow, _ int) { f.WaitUntil(func() bool { return len(q.queue) > 0 }) }
				q.listen(f, "add", note)
				q.listen(f, "import", other)
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			if isLate {
				r.await("StepSucceeded", "debit")
			}
			r.send("other", 2)
			r.await("StepSucceeded", "debit@2")
			r.closeAndWant(path, "add@1", "import@1")
			x.wantEffects("-1 +1 -2")
		})
	}
}

func TestAStoppedConsumerListsAnItemThatItsListenerHasChecked(t *testing.T) {
	endings(t, "Go", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x}
			q.between = func(f *flow, _ int) { f.WaitUntil(func() bool { return len(q.queue) > 0 }) }
			q.listen(f, "add", note)
			on(f, "import", other, func(f *flow, n int) {
				x.do(f, "check").Get()
				q.queue = append(q.queue, n)
			})
			orbit.Go(f, q.consume)
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.send("note", 1)
		r.await("StepSucceeded", "debit")
		r.send("other", 2)
		r.await("StepSucceeded", "debit@2")
		r.closeAndWant(path, "add@1", "import@1")
		x.wantEffects("-1 check +1 -2")
	})
}

func TestAStoppedConsumerListsTheSignalsOfOtherListeners(t *testing.T) {
	// A move is a signal to send, a step to wait for, or the release of the check.
	cases := map[string]struct{ moves, listed string }{
		"checked after the wakeup":  {"note stuck@1 other release import@2", "add@1 import@1"},
		"checked during the wakeup": {"other check@1 note stuck@1 release import@2", "add@1 import@1"},
		"finished before":           {"other release import@2 note stuck@1", "add@1"},
	}
	for name, c := range cases {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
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
				q := &transfers{fixture: x}
				q.between = func(f *flow, n int) {
					f.Publish("stuck", n)
					f.WaitUntil(func() bool { return false })
				}
				q.listen(f, "add", note)
				on(f, "import", other, func(f *flow, n int) {
					orbit.Step(f, "check", validate, n).Get()
					if name != "finished before" {
						q.queue = append(q.queue, n)
					}
				})
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			for move := range strings.FieldsSeq(c.moves) {
				switch {
				case move == "release":
					close(released)
				case strings.Contains(move, "@"):
					r.await("StepAdded", move)
				default:
					r.send(move, 1)
				}
			}
			r.closeAndWant(path, strings.Fields(c.listed)...)
		})
	}
}

func TestAnEndlessPollListsASettingOnlyIfAListenerHasWokenIt(t *testing.T) {
	for starter, listed := range map[string][]string{"listener": {"set@1", "start@1"}, "main": nil} {
		endings(t, starter, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				isStarted := false
				on(f, "set", other, func(f *flow, n int) { f.Publish("setting", n) })
				poll := orbit.Go(f, func(f *flow) (int, error) {
					f.WaitUntil(func() bool { return isStarted })
					for {
						f.Sleep("pause", time.Millisecond).Get()
					}
				})
				if starter == "main" {
					defer poll.Cancel()
					orbit.Wait(f, "start", note).Get()
					isStarted = true
				} else {
					on(f, "start", note, func(*flow, int) { isStarted = true })
				}
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			r.await("StepAdded", "pause")
			r.send("other", 9)
			r.await("StepAdded", "set@2")
			r.closeAndWant(path, listed...)
		})
	}
}

func TestAConsumerThatLoopsInItsFirstItemListsTheSignalsOfOtherListeners(t *testing.T) {
	loops := map[string]func(f *flow, round int){
		"poll":      func(f *flow, _ int) { f.Sleep("pause", time.Millisecond).Get() },
		"condition": func(f *flow, round int) { f.WaitUntil(func() bool { return round < 2 }) },
	}
	for name, wait := range loops {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x}
				q.between = func(f *flow, n int) {
					for round := 0; ; round++ {
						if round == 2 {
							f.Publish("stuck", n)
						}
						wait(f, round)
					}
				}
				q.listen(f, "add", note)
				on(f, "import", other, func(f *flow, n int) {
					f.Publish("imported", n)
					q.queue = append(q.queue, n)
				})
				orbit.Go(f, q.consume)
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			r.await("StepAdded", "stuck@1")
			r.send("other", 2)
			r.await("StepAdded", "import@2")
			r.closeAndWant(path, "add@1", "import@1")
		})
	}
}

func TestAConsumerIsIdleAfterItsApproval(t *testing.T) {
	endings(t, "Go", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x, between: func(f *flow, _ int) { orbit.Wait(f, "approve", other).Get() }}
			q.listen(f, "add", note)
			defer orbit.Go(f, q.consume).Cancel()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.send("note", 1, 2)
		r.send("other", 0, 0)
		r.await("StepSucceeded", "credit@2")
		r.closeAndWant(path)
		x.wantEffects("-1 +1 -2 +2")
	})
}

func TestADeferredCancelListsTheSignalWhoseHandlingItStops(t *testing.T) {
	forms := map[string]func(q *transfers, f *flow) *orbit.Future[int]{
		"consumer": func(q *transfers, f *flow) *orbit.Future[int] {
			q.listen(f, "add", note)
			return orbit.Go(f, q.consume)
		},
		"consumer in a scope": func(q *transfers, f *flow) *orbit.Future[int] {
			q.listen(f, "add", note)
			return orbit.Scope(f, "consumer", q.consume).Start()
		},
		"consumer that has lost a Select": func(q *transfers, f *flow) *orbit.Future[int] {
			q.listen(f, "add", note)
			consumer := orbit.Go(f, q.consume)
			orbit.Select(f, consumer, f.Sleep("limit", 0))
			return consumer
		},
		"consumer of the block's own loop": func(q *transfers, f *flow) *orbit.Future[int] {
			consumer := orbit.Go(f, q.consume)
			n, _ := orbit.Wait(f, "add", note).Get()
			q.queue = append(q.queue, n)
			orbit.Wait(f, "add", note, orbit.Timeout(0)).Get()
			return consumer
		},
		"listener": func(q *transfers, f *flow) *orbit.Future[int] {
			return on(f, "add", note, func(f *flow, n int) { q.queue = []int{n}; q.book(f) })
		},
	}
	for name, begin := range forms {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, between: func(f *flow, _ int) { f.Sleep("clearing", time.Hour).Get() }}
				defer begin(q, f).Cancel()
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			r.await("StepAdded", "clearing")
			r.closeAndWant(path, "add@1")
			x.wantEffects("-1")
		})
	}
}

func TestADeferredCancelOfAListenerListsNoSignalOfTheMainCode(t *testing.T) {
	endings(t, "listener", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			orbit.Wait(f, "open", proceed).Get()
			defer on(f, "add", note, func(f *flow, _ int) { f.Sleep("clearing", time.Hour).Get() }).Cancel()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.send("proceed", 1)
		r.send("note", 1)
		r.await("StepAdded", "clearing")
		r.closeAndWant(path, "add@1")
	})
}

func TestAPollTakesNoSignalWithTheLockOfAHandler(t *testing.T) {
	endings(t, "Go", func(x *fixture, launch func(code) run, path string) {
		r := launch(func(f *flow, _ int) (int, error) {
			isLocked, isWanted := false, false
			on(f, "add", note, func(f *flow, _ int) {
				isLocked = true
				f.WaitUntil(func() bool { return isWanted })
				x.do(f, "book").Get()
				isLocked = false
			})
			poll := orbit.Go(f, func(f *flow) (int, error) {
				for !isLocked {
					f.Sleep("pause", 10*time.Millisecond).Get()
				}
				for isWanted = true; ; f.Sleep("hour", time.Hour).Get() {
					f.WaitUntil(func() bool { return !isLocked })
					x.do(f, "poll").Get()
				}
			})
			defer poll.Cancel()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.await("StepSucceeded", "pause")
		r.send("note", 1)
		r.await("StepAdded", "hour")
		r.closeAndWant(path)
		x.wantEffects("book poll")
	})
}
