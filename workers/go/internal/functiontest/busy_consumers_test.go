package functiontest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

// acknowledge starts a listener that publishes after each signal, so that no trial finds the signal unused.
func (q *transfers) acknowledge(f *flow) {
	on(f, "add", note, func(f *flow, n int) {
		q.queue = append(q.queue, n)
		f.Publish("queued", n)
	})
}

func clearing(f *flow, _ int) { f.Sleep("clearing", time.Hour).Get() }

// drain reaches its WaitUntil only when the queue is empty.
func (q *transfers) drain(f *flow) (int, error) {
	for {
		for len(q.queue) > 0 {
			q.book(f)
		}
		q.awaitItem(f)
	}
}

// busyForms has consumers that begin with an item.
var busyForms = map[string]func(q *transfers, f *flow) (int, error){
	"loop":       (*transfers).consume,
	"inner loop": (*transfers).drain,
	"poll": func(q *transfers, f *flow) (int, error) {
		for ; ; f.Sleep("pause", time.Millisecond).Get() {
			if len(q.queue) > 0 {
				q.book(f)
			}
		}
	},
	"scope per item": func(q *transfers, f *flow) (int, error) {
		for len(q.queue) > 0 {
			orbit.Race(f, "limit", orbit.Scope(f, "item", q.book), f.Sleep("day", 24*time.Hour)).Get()
		}
		return 0, nil
	},
	"repeat": func(q *transfers, f *flow) (int, error) {
		return orbit.Repeat(f, "items", 0, func(f *flow, _, _ int) (int, bool, error) {
			_, err := q.book(f)
			return 0, len(q.queue) == 0, err
		}).Get()
	},
}

// stopBusy sends two notes while the consumer is in the first item of its input, and stops it there.
func stopBusy(q *transfers, stop func(*flow, body), consume func(*transfers, *flow) (int, error)) {
	r := q.launch(func(f *flow, _ int) (int, error) {
		q := &transfers{fixture: q.fixture, queue: append([]int(nil), q.queue...), between: q.between}
		q.acknowledge(f)
		stop(f, func(f *flow) (int, error) { return consume(q, f) })
		return orbit.Wait(f, "close", proceed).Get()
	}, orbit.Uses(other))
	r.await("StepSucceeded", "debit")
	r.send("note", 1, 2)
	r.await("StepAdded", "add@3")
	r.send("proceed", 0)
	r.await("StepAdded", "close")
	r.closeAndWant("main.", "add@1", "add@2")
}

func TestAConsumerThatHasNeverWaitedListsItsQueueAtEachStop(t *testing.T) {
	for name, stop := range stops {
		liveAndReplayed(t, name, func(x *fixture) {
			stopBusy(&transfers{fixture: x, queue: []int{9}, between: func(f *flow, _ int) { stall(f) }}, stop,
				(*transfers).consume)
		})
		liveAndReplayed(t, name+"/approval", func(x *fixture) {
			approve := func(f *flow, _ int) { orbit.Wait(f, "approve", other).Get() }
			stopBusy(&transfers{fixture: x, queue: []int{9}, between: approve}, stop, (*transfers).drain)
		})
	}
}

func TestAConsumerThatHasNeverWaitedListsItsQueueInEachForm(t *testing.T) {
	for form, consume := range busyForms {
		for _, stop := range []string{"consumer is cancelled", "scope loses a race"} {
			liveAndReplayed(t, form+"/"+stop, func(x *fixture) {
				stopBusy(&transfers{fixture: x, queue: []int{9}, between: clearing}, stops[stop], consume)
			})
		}
	}
}

func TestAConsumerListsTheSignalsBehindALongInput(t *testing.T) {
	load := func(_ context.Context, count int) (items []int, _ error) {
		for n := range count {
			items = append(items, n)
		}
		return items, nil
	}
	for count, consume := range map[int]func(*transfers, *flow) (int, error){
		1_000: (*transfers).drain, 20_000: (*transfers).consume,
	} {
		x := newFixture(t)
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x, between: clearing}
			q.queue, _ = orbit.Step(f, "load", load, count).Get()
			q.acknowledge(f)
			defer orbit.Go(f, func(f *flow) (int, error) { return consume(q, f) }).Cancel()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.await("StepAdded", "clearing")
		r.send("note", 1)
		r.closeAndWant("main.", "add@1")
		x.stop()
	}
}

func TestAConsumerThatStartsAfterTheSignalsListsThem(t *testing.T) {
	starts := map[string]func(q *transfers, f *flow) *orbit.Future[int]{
		"at the second signal": func(q *transfers, f *flow) *orbit.Future[int] {
			f.WaitUntil(func() bool { return len(q.queue) > 1 })
			return orbit.Go(f, q.drain)
		},
		"after a wait": func(q *transfers, f *flow) *orbit.Future[int] {
			orbit.Wait(f, "open", other).Get()
			return orbit.Go(f, q.consume)
		},
		"behind a gate": func(q *transfers, f *flow) *orbit.Future[int] {
			isOpen := false
			consumer := orbit.Go(f, func(f *flow) (int, error) {
				f.WaitUntil(func() bool { return isOpen })
				return q.consume(f)
			})
			orbit.Wait(f, "open", other).Get()
			isOpen = true
			return consumer
		},
	}
	for name, start := range starts {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, between: clearing}
				on(f, "add", note, func(f *flow, n int) {
					x.do(f, "audit").Get()
					q.queue = append(q.queue, n)
				})
				defer start(q, f).Cancel()
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1, 2)
			r.await("StepAdded", "add@3")
			if name != "at the second signal" {
				r.send("other", 0)
			}
			r.await("StepAdded", "clearing")
			r.closeAndWant(path, "add@1", "add@2")
			x.wantEffects("audit audit -1")
		})
	}
}

func TestAConsumerThatHasComeFromItsInputToASignalListsItUnlessItIsIdle(t *testing.T) {
	for form, consume := range map[string]func(*transfers, *flow) (int, error){
		"loop": (*transfers).consume, "inner loop": (*transfers).drain,
	} {
		for state, listed := range map[string][]string{"busy": {"add@1"}, "idle": nil} {
			endings(t, form+"/"+state, func(x *fixture, launch func(code) run, path string) {
				r := launch(func(f *flow, _ int) (int, error) {
					q := &transfers{fixture: x, queue: []int{9}}
					q.between = func(f *flow, n int) {
						for n == 9 && len(q.queue) == 0 {
							f.Sleep("pause", 10*time.Millisecond).Get()
						}
						if n != 9 && state == "busy" {
							clearing(f, n)
						}
					}
					on(f, "add", note, func(f *flow, n int) {
						x.do(f, "audit").Get()
						q.queue = append(q.queue, n)
					})
					defer orbit.Go(f, func(f *flow) (int, error) { return consume(q, f) }).Cancel()
					return orbit.Wait(f, "close", proceed).Get()
				})
				r.send("note", 1)
				if r.await("StepSucceeded", "debit@2"); state == "idle" {
					r.await("StepSucceeded", "credit@2")
				}
				r.closeAndWant(path, listed...)
			})
		}
	}
}

func TestAConsumerListsTheSignalThatHasLedToItsCancel(t *testing.T) {
	liveAndReplayed(t, "reply", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x, queue: []int{9}, between: clearing}
			orbit.Go(f, func(f *flow) (int, error) {
				message, _ := orbit.Receive(f, "add", note).Get()
				q.queue = append(q.queue, message.Payload)
				message.Reply(0)
				return 0, nil
			})
			consumer := orbit.Go(f, q.drain)
			f.WaitUntil(func() bool { return len(q.queue) > 0 && q.queue[0] != 9 })
			consumer.Cancel()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.await("StepAdded", "clearing")
		r.send("note", 1)
		r.closeAndWant("main.", "add@1")
	})
}

func TestAConsumerThatHasNeverWaitedListsTheSignalsOfEachListener(t *testing.T) {
	listen := func(f *flow, handle func(f *flow, n int)) (int, error) {
		for {
			n, _ := orbit.Wait(f, "add", note).Get()
			handle(f, n)
			f.Publish("queued", n)
		}
	}
	layouts := map[string]struct {
		start func(q *transfers, f *flow)
		path  string
	}{
		"in a scope": {func(q *transfers, f *flow) {
			orbit.Scope(f, "adds", func(f *flow) (int, error) {
				return listen(f, func(_ *flow, n int) { q.queue = append(q.queue, n) })
			}).Start()
			q.queue = []int{9}
			orbit.Go(f, q.drain)
		}, "main.adds@1."},
		"that starts the consumer": {func(q *transfers, f *flow) {
			orbit.Go(f, func(f *flow) (int, error) {
				return listen(f, func(f *flow, n int) {
					if q.queue = append(q.queue, n); n == 1 {
						orbit.Go(f, q.drain)
					}
				})
			})
		}, "main."},
	}
	for name, layout := range layouts {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (int, error) {
				approve := func(f *flow, _ int) { orbit.Wait(f, "approve", other).Get() }
				layout.start(&transfers{fixture: x, between: approve}, f)
				return orbit.Wait(f, "close", proceed).Get()
			}, orbit.Uses(other))
			r.send("note", 1, 2)
			r.await("StepAdded", "approve")
			r.await("StepAdded", "add@3")
			r.closeAndWant(layout.path, "add@1", "add@2")
		})
	}
}

func TestAConsumerThatHasNeverWaitedAndLosesARaceWithoutAWorkerListsItsQueue(t *testing.T) {
	x := newFixture(t)
	code := func(f *flow, _ int) (int, error) {
		q := &transfers{fixture: x, queue: []int{9}, between: clearing}
		q.acknowledge(f)
		stops["scope loses a race"](f, q.drain)
		return orbit.Wait(f, "close", proceed).Get()
	}
	r := x.launch(code)
	r.await("StepAdded", "clearing")
	r.send("note", 1)
	r.await("StepAdded", "add@2")
	x.stop()
	r.send("proceed", 0)
	r.await("StepSucceeded", "stop")
	x.release(code)
	r.closeAndWant("main.", "add@1")
}

func TestStoppedCodeWithoutAQueueListsNoSetting(t *testing.T) {
	forms := map[string]func(x *fixture, f *flow, setting *int){
		"heartbeat": func(x *fixture, f *flow, setting *int) {
			for x.do(f, "register").Get(); ; clearing(f, 0) {
				orbit.Step(f, "beat", x.effect, fmt.Sprint(*setting)).Get()
			}
		},
		"poll with a lock": func(x *fixture, f *flow, setting *int) {
			for ; ; clearing(f, 0) {
				f.WaitUntil(func() bool { return *setting >= 0 })
				x.do(f, "poll").Get()
			}
		},
		"reminder": func(x *fixture, f *flow, setting *int) {
			clearing(f, 0)
			orbit.Step(f, "remind", x.effect, fmt.Sprint(*setting)).Get()
		},
		"panic at a time limit": func(x *fixture, f *flow, _ *int) {
			clearing(f, 0)
			work := orbit.Scope(f, "work", func(f *flow) (int, error) { return x.do(f, "ship").Get() })
			if winner, _ := orbit.Race(f, "limit", work, f.Sleep("day", 24*time.Hour)).Get(); winner != work {
				panic("too slow")
			}
		},
		"consumer of its input": func(x *fixture, f *flow, _ *int) {
			(&transfers{fixture: x, queue: []int{8, 9}, between: clearing}).consume(f)
		},
	}
	for name, work := range forms {
		endings(t, name, func(x *fixture, launch func(code) run, path string) {
			r := launch(func(f *flow, _ int) (int, error) {
				setting := 0
				on(f, "set", note, func(f *flow, n int) { setting = n; f.Publish("setting", n) })
				defer orbit.Go(f, func(f *flow) (int, error) { work(x, f, &setting); return 0, nil }).Cancel()
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.await("StepAdded", "clearing")
			r.send("note", 5)
			r.closeAndWant(path)
		})
	}
}

func TestATimeLimitOnAnItemOfTheMainCodeListsNothing(t *testing.T) {
	liveAndReplayed(t, "Race", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x, between: clearing}
			q.acknowledge(f)
			q.awaitItem(f)
			orbit.Race(f, "limit", orbit.Scope(f, "item", q.book), orbit.Wait(f, "stop", proceed)).Get()
			return orbit.Wait(f, "close", proceed).Get()
		})
		r.send("note", 1)
		r.await("StepAdded", "clearing")
		r.send("proceed", 0)
		r.closeAndWant("main.")
	})
}

func TestTheStepsOfAHandlerAreNoWorkOfTheCodeAroundIt(t *testing.T) {
	// The node itself lists a signal if a stopped block has acted after it.
	for stop, itemsOfNode := range map[string]int{"consumer is cancelled": 0, "scope loses a race": 1} {
		liveAndReplayed(t, stop, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (int, error) {
				stops[stop](f, func(f *flow) (int, error) {
					limit := f.Sleep("limit", time.Hour).Start()
					defer orbit.Scope(f, "handler", func(f *flow) (int, error) {
						orbit.Wait(f, "add", note).Get()
						x.do(f, "debit").Get()
						return x.do(f, "credit").Get()
					}).Start().Cancel()
					_, err := limit.Get()
					return 0, err
				})
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.send("note", 1)
			r.await("StepSucceeded", "credit")
			r.send("proceed", 0, 2)
			r.wantResult(2)
			equal(x.T, len(r.listed()), 0)
			equal(x.T, r.openItems(), itemsOfNode)
		})
	}
}

func TestAConsumerListsTheSignalOfAHandlerThatItHasStarted(t *testing.T) {
	starts := map[string]func(f *flow, handle body){
		"main.":           func(f *flow, handle body) { orbit.Go(f, handle) },
		"main.handler@1.": func(f *flow, handle body) { orbit.Scope(f, "handler", handle).Start() },
	}
	for path, start := range starts {
		liveAndReplayed(t, path, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, queue: []int{9}, between: clearing}
				stops["consumer is cancelled"](f, func(f *flow) (int, error) {
					start(f, func(f *flow) (int, error) {
						n, err := orbit.Wait(f, "add", note).Get()
						q.queue = append(q.queue, n)
						f.Publish("queued", n)
						return 0, err
					})
					return q.drain(f)
				})
				return orbit.Wait(f, "close", proceed).Get()
			})
			r.await("StepAdded", "clearing")
			r.send("note", 1)
			r.await("StepSucceeded", "queued")
			r.send("proceed", 0)
			r.await("StepAdded", "close")
			r.closeAndWant(path, "add@1")
		})
	}
}

func TestAConsumerListsTheSignalOfAnItemThatHasItsApproval(t *testing.T) {
	liveAndReplayed(t, "scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (int, error) {
			q := &transfers{fixture: x, queue: []int{9}, between: func(f *flow, n int) {
				if n != 9 {
					clearing(f, n)
				}
			}}
			q.acknowledge(f)
			stops["consumer is cancelled"](f, func(f *flow) (int, error) {
				for len(q.queue) > 0 {
					orbit.Scope(f, "item", func(f *flow) (int, error) {
						orbit.Wait(f, "approve", other).Get()
						return q.book(f)
					}).Get()
				}
				return 0, nil
			})
			return orbit.Wait(f, "close", proceed).Get()
		}, orbit.Uses(other))
		r.send("note", 1)
		r.await("StepAdded", "add@2")
		r.send("other", 0, 0)
		r.await("StepAdded", "clearing")
		r.send("proceed", 0, 2)
		r.wantResult(2)
		equal(x.T, strings.Join(r.listed(), " "), "main.add@1")
		equal(x.T, r.openItems(), 2) // The node lists the approval, because its block is stopped.
	})
}

// The consumer calls WaitUntil only at an empty queue, so nothing but a probe could tell it from other code.
func TestAConsumerBeyondTheLimitsOfAProbeListsItsSignals(t *testing.T) {
	limits := map[string]func(q *transfers, f *flow){
		"rounds": func(q *transfers, f *flow) {
			orbit.Step(f, "load", fill, 20_000).Get()
			for n := range 20_000 {
				q.queue = append(q.queue, n)
			}
		},
		"rounds with many open steps": func(q *transfers, f *flow) {
			orbit.Step(f, "load", fill, 3_000).Get()
			for n := range 3_000 {
				q.queue = append(q.queue, n)
			}
			for range 200 {
				on(f, "idle", other, func(*flow, int) {})
			}
		},
		"results": func(q *transfers, f *flow) {
			for range 45 {
				orbit.Step(f, "load", fill, 200_000).Get()
			}
		},
	}
	for name, exceed := range limits {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			r := x.launch(func(f *flow, _ int) (int, error) {
				q := &transfers{fixture: x, queue: []int{9}, between: clearing}
				q.acknowledge(f)
				exceed(q, f)
				stops["consumer is cancelled"](f, q.drain)
				return orbit.Wait(f, "close", proceed).Get()
			}, orbit.Uses(other))
			r.await("StepAdded", "clearing")
			r.send("note", 1)
			r.await("StepAdded", "add@2")
			r.send("proceed", 0)
			r.await("StepAdded", "close")
			r.closeAndWant("main.", "add@1")
		})
	}
}

func TestAConsumerThatPanicsAtAZeroValueInAProbeListsItsSignals(t *testing.T) {
	quote := func(context.Context, int) ([]int, error) { return []int{1}, nil }
	liveAndReplayed(t, "index", func(x *fixture) {
		between := func(f *flow, n int) {
			clearing(f, n)
			prices, _ := orbit.Step(f, "quote", quote, n).Get()
			f.Publish("price", prices[0])
		}
		stopBusy(&transfers{fixture: x, queue: []int{9}, between: between}, stops["consumer is cancelled"],
			(*transfers).drain)
	})
}

func TestAHeartbeatThatOutlastsTheLongestProbeListsNoSetting(t *testing.T) {
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (int, error) {
		orbit.Step(f, "load", fill, 20_000).Get()
		on(f, "set", note, func(f *flow, n int) { f.Publish("setting", n) })
		defer orbit.Go(f, func(f *flow) (int, error) {
			for ; ; clearing(f, 0) {
				x.do(f, "beat").Get()
			}
		}).Cancel()
		return orbit.Wait(f, "close", proceed).Get()
	})
	r.await("StepAdded", "clearing")
	r.send("note", 5)
	r.closeAndWant("main.")
}

func fill(_ context.Context, size int) (string, error) { return strings.Repeat("x", size), nil }
