package functiontest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

var ping = orbit.SignalRef[struct{}]("ping")

// endCase is code whose background code gets signals before its gate opens.
type endCase struct {
	code func(x *fixture, f *flow) int
	// script has the signals to send, such as note=5, and the steps to await in between, such as flush@1.
	script string
	result int
	// listed has the waits whose signals become open items, without the block around the code.
	listed string
}

func (r run) play(script string) {
	r.t.Helper()
	for word := range strings.FieldsSeq(script) {
		if signal, payload, isSignal := strings.Cut(word, "="); !isSignal {
			r.await("StepAdded", word)
		} else if signal == "ping" {
			r.send(signal, struct{}{})
		} else {
			var n int
			fmt.Sscan(payload, &n)
			r.send(signal, n)
		}
	}
}

// atEachEnd runs the cases up to a return, a ContinueAsNew, and the return of a block. No signal may go back.
func atEachEnd(t *testing.T, cases map[string]endCase) {
	for name, c := range cases {
		for _, end := range []string{"return", "continue", "scope", "isolated scope", "loop", "isolated loop"} {
			liveAndReplayed(t, name+"/"+end, func(x *fixture) { x.runToEnd(c, end) })
		}
	}
}

func (x *fixture) runToEnd(c endCase, end string) {
	options := []orbit.FunctionOption{orbit.Uses(other, ping)}
	end, isIsolated := strings.CutPrefix(end, "isolated ")
	if isIsolated {
		options = append(options, orbit.IsolatedBlocks())
	}
	path := "main." + map[string]string{"scope": "outer@1.", "loop": "outer@1#3."}[end]
	r := x.launch(func(f *flow, input int) (int, error) {
		switch {
		case f.Run() > 1:
			return input, nil
		case end == "return":
			return c.code(x, f), nil
		case end == "continue":
			return 0, f.ContinueAsNew(c.code(x, f))
		case end == "loop":
			return orbit.Repeat(f, "outer", 0, func(f *flow, _, round int) (int, bool, error) {
				if round < 3 {
					return 0, false, nil
				}
				return c.code(x, f), true, nil
			}).Get()
		}
		return orbit.Scope(f, "outer", func(f *flow) (int, error) { return c.code(x, f), nil }).Get()
	}, options...)
	r.play(c.script + " gate proceed=0")
	r.await("Workflow"+map[bool]string{true: "ContinuedAsNew", false: "Completed"}[end == "continue"], "")
	r.wantRedriven(c.result)
	var waits []string
	for wait := range strings.FieldsSeq(c.listed) {
		waits = append(waits, path+wait)
	}
	r.wantListed(strings.Join(waits, " "))
}

func threeItems(f *flow) (sum int, _ error) {
	for range 3 {
		n, err := item(f)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// batches starts a listener that flushes each three notes, or fewer if next has failed.
func (x *fixture) batches(f *flow, next body) {
	orbit.Go(f, func(f *flow) (int, error) {
		var batch []int
		for {
			n, err := next(f)
			if err == nil {
				batch = append(batch, n)
			}
			if len(batch) == 3 || err != nil && len(batch) > 0 {
				orbit.Step(f, "flush", x.effect, fmt.Sprint(batch)).Get()
				batch = nil
			}
		}
	})
}

func TestAPartialBatchIsListed(t *testing.T) {
	flushing := func(next body) func(x *fixture, f *flow) int {
		return func(x *fixture, f *flow) int { x.batches(f, next); gate(f); return 0 }
	}
	const two, both = "note=1 note=2 item@3", "item@1 item@2"
	atEachEnd(t, map[string]endCase{
		"loser": {func(_ *fixture, f *flow) int {
			orbit.Select(f, orbit.Go(f, threeItems), orbit.Wait(f, "gate", proceed))
			return 0
		}, two, 0, both},
		"not awaited": {func(_ *fixture, f *flow) int { orbit.Go(f, threeItems); gate(f); return 0 }, two, 0, both},
		"cancelled": {func(_ *fixture, f *flow) int {
			helper := orbit.Go(f, threeItems)
			gate(f)
			helper.Cancel()
			return 0
		}, two, 0, both},
		"replaced": {func(_ *fixture, f *flow) int {
			orbit.Select(f, orbit.Go(f, threeItems), orbit.Wait(f, "gate", proceed))
			orbit.Wait(f, "later", note, orbit.Timeout(0)).Get()
			return 0
		}, two, 0, both},
		"listener":       {flushing(item), "note=1 note=2 note=3 note=4 note=5 item@6", 0, "item@4 item@5"},
		"equal payloads": {flushing(item), "note=1 note=1 note=1 note=1 item@5", 0, "item@4"},
		"idle timeout": {flushing(func(f *flow) (int, error) {
			return orbit.Wait(f, "item", note, orbit.Timeout(time.Hour)).Get()
		}), two, 0, both},
		"idle timer of a Race": {flushing(racedItem), "note=1 note=2 next@3", 0, "next@1.item@1 next@2.item@1"},
		"clock readings of both": {func(x *fixture, f *flow) int {
			x.batches(f, followedBy(item, func(f *flow) { f.Now() }))
			gate(f)
			orbit.Step(f, "stamp", x.effect, f.Now().String()).Get()
			return 0
		}, two, 0, both},
		"flush in the background": {func(x *fixture, f *flow) int {
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					threeItems(f)
					orbit.Go(f, func(f *flow) (int, error) {
						orbit.Wait(f, "approval", other).Get()
						return x.do(f, "flush").Get()
					})
				}
			})
			gate(f)
			return 0
		}, "note=1 note=2 note=3 note=4 item@5 other=0 flush", 0, "item@4"},
	})
}

func TestAnExpiredTimerThatHasLostHidesNoPartialBatch(t *testing.T) {
	atEachEnd(t, map[string]endCase{"Select": {func(x *fixture, f *flow) int {
		orbit.Wait(f, "begin", ping).Get() // The notes are in the buffer then, so they win.
		orbit.Go(f, func(f *flow) (int, error) {
			for _, limit := range []time.Duration{0, 0, time.Hour} {
				if wait := orbit.Wait(f, "item", note); orbit.Select(f, wait, f.Sleep("idle", limit)) != wait {
					return x.do(f, "flush").Get()
				}
			}
			return 0, nil
		})
		gate(f)
		return 0
	}, "note=1 note=2 ping= idle@3", 0, "item@1 item@2"}})
}

func worksOffTwo(x *fixture, f *flow) int {
	var queue []int
	on(f, "item", note, func(_ *flow, n int) { queue = append(queue, n) })
	gate(f)
	for _, n := range queue[:min(len(queue), 2)] {
		orbit.Step(f, "work", x.effect, fmt.Sprint(n)).Get()
	}
	return 0
}

func TestASignalThatOnlyReachesAVariableIsListed(t *testing.T) {
	atEachEnd(t, map[string]endCase{
		"rest of a queue":           {worksOffTwo, "note=1 note=2 note=3 note=2", 0, "item@3 item@4"},
		"equal payloads in a queue": {worksOffTwo, "note=5 note=5 note=5", 0, "item@3"},
		"flag before the last step": {func(x *fixture, f *flow) int {
			isStopped := false
			on(f, "stop", note, func(*flow, int) { isStopped = true })
			if !isStopped {
				gate(f)
				x.do(f, "charge").Get()
			}
			return 0
		}, "note=1", 0, "stop@1"},
		"zero value": {func(_ *fixture, f *flow) int {
			orbit.Go(f, func(f *flow) (int, error) { _, err := item(f); return 0, err })
			gate(f)
			return 0
		}, "note=1", 0, "item@1"},
		"winner in the background": {func(_ *fixture, f *flow) int {
			orbit.Go(f, func(f *flow) (int, error) {
				orbit.Select(f, orbit.Go(f, item), f.Sleep("day", 24*time.Hour))
				return 0, nil
			})
			gate(f)
			return 0
		}, "note=1", 0, "item@1"},
		"unread winner of a tie": {func(_ *fixture, f *flow) int {
			helper, closing := orbit.Go(f, item), orbit.Wait(f, "gate", proceed)
			closing.Get()
			orbit.Select(f, helper, closing)
			return 0
		}, "note=1", 0, "item@1"},
		"unread wait that wins a tie": {func(_ *fixture, f *flow) int {
			wait, closing := orbit.Wait(f, "item", note).Start(), orbit.Wait(f, "gate", proceed)
			closing.Get()
			orbit.Select(f, wait, closing)
			return 0
		}, "note=1", 0, "item@1"},
		"second pause": {pausable, "resume note=1 ping= other=0 gate note=1", 0, "pause@2"},
	})
}

// pausable runs a step after the ping, unless a note has paused it and the other signal has yet to resume it.
func pausable(x *fixture, f *flow) int {
	isPaused := false
	on(f, "pause", note, func(*flow, int) { isPaused = true })
	on(f, "resume", other, func(*flow, int) { isPaused = false })
	orbit.Wait(f, "begin", ping).Get()
	f.WaitUntil(func() bool { return !isPaused })
	x.do(f, "charge").Get()
	gate(f)
	return 0
}

func TestASignalWithAnEffectIsNotListed(t *testing.T) {
	stored := func(use func(x *fixture, f *flow, total int) int) endCase {
		return endCase{func(x *fixture, f *flow) int {
			total := 0
			helper := orbit.Go(f, func(f *flow) (int, error) { n, err := item(f); total += n; return n, err })
			defer helper.Cancel()
			gate(f)
			return use(x, f, total)
		}, "note=5", 5, ""}
	}
	atEachEnd(t, map[string]endCase{
		"stored, and in the result": stored(func(_ *fixture, _ *flow, total int) int { return total }),
		"stored, and in an input": stored(func(x *fixture, f *flow, total int) int {
			orbit.Step(f, "pay", x.effect, fmt.Sprint(total)).Get()
			return 5
		}),
		"tally": {func(_ *fixture, f *flow) (total int) {
			on(f, "item", note, func(_ *flow, n int) { total += n })
			gate(f)
			return total
		}, "note=1 note=2", 3, ""},
		"winner of a tie that decides": {func(_ *fixture, f *flow) int {
			helper, closing := orbit.Go(f, item), orbit.Wait(f, "gate", proceed)
			closing.Get()
			return slices.Index([]orbit.AnyFuture{closing, helper}, orbit.Select(f, helper, closing))
		}, "note=1", 1, ""},
		"pause and resume": {func(_ *fixture, f *flow) (paused int) {
			on(f, "pause", note, func(*flow, int) { paused = 1 })
			on(f, "resume", other, func(*flow, int) { paused = 0 })
			gate(f)
			return paused
		}, "resume note=1 other=0 note=1 other=0", 0, ""},
		"pause that holds the code": {pausable, "resume note=1 ping= other=0", 0, ""},
		"heartbeats":                {heartbeats(item), "note=1 note=2 note=3", 0, ""},
		"heartbeats in a Race":      {heartbeats(racedItem), "note=1 note=2 note=3 next@4", 0, ""},
		"second approval": {func(x *fixture, f *flow) int {
			isApproved := false
			on(f, "approve", note, func(*flow, int) { isApproved = true })
			f.WaitUntil(func() bool { return isApproved })
			x.do(f, "ship").Get()
			gate(f)
			return 0
		}, "note=1 gate note=2", 0, ""},
		"watchdog": {func(x *fixture, f *flow) int {
			orbit.Go(f, func(f *flow) (int, error) {
				for {
					if _, err := orbit.Wait(f, "beat", ping, orbit.Timeout(time.Hour)).Get(); err != nil {
						return x.do(f, "alarm").Get()
					}
				}
			})
			gate(f)
			return 0
		}, "ping= ping=", 0, ""},
		"listener that publishes": {func(_ *fixture, f *flow) int {
			on(f, "item", note, func(f *flow, n int) { f.Publish("last", n) })
			gate(f)
			return 0
		}, "note=1 note=2 item@3", 0, ""},
	})
}

func racedItem(f *flow) (int, error) {
	wait := orbit.Wait(f, "item", note)
	orbit.Race(f, "next", wait, f.Sleep("day", 24*time.Hour)).Get()
	return wait.Get()
}

func heartbeats(next body) func(x *fixture, f *flow) int {
	return func(x *fixture, f *flow) int {
		beats := 0
		orbit.Go(f, func(f *flow) (int, error) {
			for ; ; beats++ {
				next(f)
			}
		})
		if gate(f); beats == 0 {
			x.do(f, "alarm").Get()
		}
		return 0
	}
}

func TestAListenerInABlockMayStoreItsSignalOutside(t *testing.T) {
	liveAndReplayed(t, "Scope", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (total int, _ error) {
			window := func(f *flow) (int, error) { orbit.Go(f, store(&total)); gate(f); return 0, nil }
			orbit.Scope(f, "window", window).Get()
			return total, nil
		})
		r.play("note=5 gate proceed=0")
		r.wantResult(5)
		r.wantListed("")
	})
}

func TestASignalThatABodyMayHaveReadNeverGoesBack(t *testing.T) {
	for kind, start := range starters {
		for _, end := range []string{"continue", "new wait"} {
			liveAndReplayed(t, kind+"/"+end, func(x *fixture) {
				r := x.launch(func(f *flow, _ int) (int, error) {
					if f.Run() == 1 {
						total := 0
						orbit.Select(f, start(f, store(&total)), f.Sleep("limit", 0))
						gate(f)
						pay := func(ctx context.Context, _ int) (int, error) { return x.effect(ctx, fmt.Sprint(total)) }
						if orbit.Step(f, "pay", pay, 1).Get(); end == "continue" {
							return 0, f.ContinueAsNew(0)
						}
					}
					return orbit.Wait(f, "later", note).Get()
				})
				r.play("gate note=7")
				r.await("StepSucceeded", map[string]string{"Go": "item", "Scope": "store@1.item"}[kind])
				r.play("proceed=0 pay note=99")
				r.wantRedriven(99)
				equal(x.T, r.openItems(), 1)
			})
		}
	}
}

func TestTheSignalOfAHelperThatCapturesNothingGoesBackAfterAnyBody(t *testing.T) {
	for _, end := range helperEnds {
		liveAndReplayed(t, end, func(x *fixture) {
			pay := func(f *flow) {
				body := func(ctx context.Context, _ int) (int, error) { return x.effect(ctx, end) }
				orbit.Step(f, "pay", body, 1).Get()
			}
			x.abandonHelper(end, item, pay, 5).finishAfter("item", 5, 0)
		})
	}
}

// firstOfQueue takes the first note of a queue, and leaves the others.
func firstOfQueue(f *flow, before func()) int {
	var queue []int
	on(f, "item", note, func(_ *flow, n int) { queue = append(queue, n) })
	gate(f)
	before()
	return queue[0]
}

func TestARunBeyondTheLimitOfTheLogGetsItsTrial(t *testing.T) {
	for _, end := range []string{"return", "continue"} {
		var loads atomic.Int32
		load := func(context.Context, int) ([]byte, error) {
			loads.Add(1)
			return make([]byte, 600<<10), nil
		}
		newFixture(t).runToEnd(endCase{func(_ *fixture, f *flow) int {
			return firstOfQueue(f, func() {
				for range 6 {
					orbit.Step(f, "load", load, 0).Get()
				}
			})
		}, "note=1 note=2 item@3", 1, "item@2"}, end)
		equal(t, loads.Load(), 6)
	}
}

func afterManySteps(f *flow) {
	for range 201 {
		f.Sleep("pause", time.Millisecond).Get()
	}
}

func TestABlockAfterManyStepsGetsItsTrial(t *testing.T) {
	r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
		afterManySteps(f)
		return orbit.Scope(f, "batch", func(f *flow) (int, error) { return firstOfQueue(f, func() {}), nil }).Get()
	}, orbit.IsolatedBlocks())
	r.play("note=1 note=2 item@3 proceed=0")
	r.wantResult(1)
	r.wantListed("main.batch@1.item@2")
}

func TestWithoutATrialOnlyAListenerHandlesItsSignal(t *testing.T) {
	const rounds = 9
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (int, error) {
		afterManySteps(f)
		return orbit.Repeat(f, "rounds", 0, func(f *flow, _, round int) (int, bool, error) {
			flag := 0
			on(f, "flag", other, func(_ *flow, n int) { flag = n })
			orbit.Select(f, orbit.Go(f, threeItems), orbit.Wait(f, "gate", proceed))
			return flag, round == rounds, nil
		}).Get()
	}, orbit.IsolatedBlocks(), orbit.Uses(other))
	for round := 1; round < rounds; round++ {
		r.play(fmt.Sprintf("other=1 #%d.flag@2 proceed=0 #%d.flag", round, round+1))
	}
	r.play("other=1 #9.flag@2 note=1 note=2 #9.item@3 proceed=0")
	r.wantResult(1)
	r.wantListed("main.rounds@1#9.item@1 main.rounds@1#9.item@2")
	contains(t, x.logged(), "no trial can tell whether the signal of main.rounds@1#9.flag@1")
}

func TestTheRestOfAQueueIsListedIfOnlyClosuresReadItsEntries(t *testing.T) {
	newFixture(t).runToEnd(endCase{func(_ *fixture, f *flow) int {
		var queue []int
		on(f, "item", note, func(_ *flow, n int) { queue = append(queue, n) })
		gate(f)
		for _, n := range queue[:min(len(queue), 2)] {
			orbit.Step(f, "work", func(context.Context, int) (int, error) { return n, nil }, 0).Get()
		}
		return 0
	}, "note=1 note=2 note=3 note=4 item@5", 0, "item@3 item@4"}, "return")
}

func TestStoredSignalsAreListedIfNoTrialReproducesTheRun(t *testing.T) {
	var runs atomic.Int32
	newFixture(t).runToEnd(endCase{func(_ *fixture, f *flow) int {
		return firstOfQueue(f, func() {}) * int(runs.Add(1))
	}, "note=1 note=2 item@3", 1, "item@1 item@2"}, "return")
}

func TestTheTrialsOfAnIsolatedLoopRepeatOnlyOneIteration(t *testing.T) {
	const rounds = 20
	var entered atomic.Int32
	r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
		return orbit.Repeat(f, "rounds", 0, func(f *flow, total, round int) (int, bool, error) {
			entered.Add(1)
			on(f, "item", note, func(_ *flow, n int) { total += n })
			gate(f)
			return total, round == rounds, nil
		}).Get()
	}, orbit.IsolatedBlocks())
	for round := 1; round <= rounds; round++ {
		r.play(fmt.Sprintf("#%d.item note=1 proceed=0", round))
	}
	r.wantResult(rounds)
	r.wantListed("")
	equal(t, entered.Load(), 3*rounds) // The run, and a trial with and without the signal.
}

func TestAFunctionWithoutPendingSignalsMakesNoTrial(t *testing.T) {
	var entered atomic.Int32
	x := newFixture(t)
	x.runToEnd(endCase{func(x *fixture, f *flow) int {
		entered.Add(1)
		isApproved := false
		on(f, "approve", other, func(*flow, int) { isApproved = true })
		on(f, "item", note, func(f *flow, _ int) { x.do(f, "book").Get() })
		f.WaitUntil(func() bool { return isApproved })
		gate(f)
		return 0
	}, "note=1 item@2 other=1", 0, ""}, "return")
	equal(t, entered.Load(), 1)
}

func TestTheSignalOfALoserThatIsStoppedBetweenTwoStepsIsListed(t *testing.T) {
	atEachEnd(t, map[string]endCase{"Go": {func(x *fixture, f *flow) int {
		transfer := orbit.Go(f, func(f *flow) (int, error) {
			item(f)
			x.do(f, "debit").Get()
			f.Sleep("clearing", time.Hour).Get()
			return x.do(f, "credit").Get()
		})
		orbit.Select(f, transfer, orbit.Wait(f, "gate", proceed))
		return 0
	}, "note=1 clearing", 0, "item@1"}})
}

func TestABodyThatWasStoppedBeforeASignalDoesNotKeepIt(t *testing.T) {
	liveAndReplayed(t, "Race", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (total int, _ error) {
			slow := func(ctx context.Context, _ int) (int, error) { <-ctx.Done(); return len(x.name), ctx.Err() }
			work := orbit.Scope(f, "work", func(f *flow) (int, error) { return orbit.Step(f, "slow", slow, 1).Get() })
			orbit.Race(f, "race", work, f.Sleep("end", 0)).Get()
			orbit.Select(f, orbit.Go(f, store(&total)), f.Sleep("limit", 0))
			gate(f)
			n, err := orbit.Wait(f, "later", note).Get()
			return total + n, err
		})
		r.play("gate note=7 proceed=0")
		r.await("SignalReturned", "item")
		r.wantResult(7)
	})
}
