package functiontest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/gen/apipb"
)

var other = orbit.SignalRef[int]("other")

// wantListed compares the waits whose signals the first run has listed, and counts its open items.
func (r run) wantListed(want string) {
	r.t.Helper()
	waits := r.listed()
	slices.Sort(waits)
	equal(r.t, strings.Join(waits, " "), want)
	equal(r.t, r.openItems(), len(waits))
}

func (r run) listed() (waits []string) {
	r.t.Helper()
	for e, err := range r.History(r.t.Context(), orbit.HistoryOptions{Run: 1}) {
		check(r.t, err)
		var result struct {
			Step   string
			Output any
		}
		check(r.t, json.Unmarshal(e.JSON, &result))
		if e.Type == "StepSucceeded" && strings.Contains(result.Step, ".unhandled_signal@") {
			waits = append(waits, fmt.Sprint(result.Output))
		}
	}
	return waits
}

func (r run) openItems() (count int) {
	r.t.Helper()
	effects, err := node.Client.Stub().GetEffects(r.t.Context(), &apipb.GetEffectsRequest{ExecutionId: r.ID})
	check(r.t, err)
	for _, ledger := range effects.Ledgers {
		count += len(ledger.OpenItems)
	}
	return count
}

func on(f *flow, name string, signal orbit.Signal[int], handle func(f *flow, payload int)) *orbit.Future[int] {
	return orbit.Go(f, func(f *flow) (int, error) {
		for {
			n, _ := orbit.Wait(f, name, signal).Get()
			handle(f, n)
		}
	})
}

func TestASignalWithoutEffectOnTheNextRunIsListed(t *testing.T) {
	// A positive payload is a note, and any other goes to the signal other.
	cases := map[string]struct {
		// begin starts the listeners, and returns the next input.
		begin   func(x *fixture, f *flow) *int
		signals []int
		result  int
		listed  string
	}{
		"declined purchases": {func(_ *fixture, f *flow) *int {
			spent, isFrozen := 0, false
			on(f, "spend", note, func(_ *flow, n int) {
				if !isFrozen {
					spent += n
				}
			})
			on(f, "freeze", other, func(*flow, int) { isFrozen = true })
			return &spent
		}, []int{10, 0, 500, 600}, 10, "main.freeze@1 main.spend@2 main.spend@3"},
		"unread flag": {func(x *fixture, f *flow) *int {
			isStopped := false
			on(f, "stop", note, func(*flow, int) { isStopped = true })
			if f.Sleep("check", 0).Get(); !isStopped {
				x.do(f, "charge").Get()
			}
			return new(0)
		}, []int{1}, 0, "main.stop@1"},
		"overwritten pause": {func(x *fixture, f *flow) *int {
			paused := 0
			on(f, "pause", note, func(*flow, int) { paused = 1 })
			on(f, "resume", other, func(*flow, int) { paused = 0 })
			if f.Sleep("check", 0).Get(); paused == 0 {
				x.do(f, "charge").Get()
			}
			return &paused
		}, []int{1, 0}, 0, ""},
		"unread result of a loser": {func(x *fixture, f *flow) *int {
			helper := orbit.Go(f, func(f *flow) (int, error) { return orbit.Wait(f, "item", note).Get() })
			if orbit.Select(f, helper, f.Sleep("limit", 0)) == helper {
				x.do(f, "charge").Get()
			}
			return new(0)
		}, []int{7}, 7, ""},
		"ignored signals": {func(_ *fixture, f *flow) *int {
			on(f, "beat", note, func(*flow, int) {})
			return new(0)
		}, []int{1, 1, 1}, 0, "main.beat@1 main.beat@2 main.beat@3"},
	}
	for name, c := range cases {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.launch(func(f *flow, input int) (int, error) {
				if f.Run() > 1 {
					again, _ := orbit.Wait(f, "again", note, orbit.Timeout(time.Millisecond)).Get()
					return input + again, nil
				}
				next := c.begin(x, f)
				orbit.Wait(f, "period", proceed).Get()
				return 0, f.ContinueAsNew(next)
			}, orbit.Uses(other))
			r.await("StepAdded", "period")
			for _, n := range c.signals {
				r.send(map[bool]string{true: "note", false: "other"}[n > 0], n)
			}
			r.send("proceed", 0)
			r.wantRedriven(c.result)
			r.wantListed(c.listed)
		})
	}
}

func TestTheEndListsASignalWhoseHandlingItStops(t *testing.T) {
	block := func(f *flow) (int, error) { f.WaitUntil(func() bool { return false }); return 0, nil }
	job := func(f *flow) (int, error) { return orbit.Wait(f, "job", note).Get() }
	raced := func(f *flow) (int, error) {
		orbit.Race(f, "next", orbit.Wait(f, "job", note), f.Sleep("day", 24*time.Hour)).Get()
		return 0, nil
	}
	scoped := func(f *flow) (int, error) { return orbit.Scope(f, "next", job).Get() }
	helped := func(f *flow) (int, error) { return orbit.Go(f, job).Get() }
	answer := func(f *flow) (int, error) { return orbit.Wait(f, "answer", other).Get() }
	poll := func(f *flow) (int, error) {
		for {
			f.Sleep("poll", time.Millisecond).Get()
		}
	}
	confirm := func(f *flow) (int, error) { f.Publish("seen", true); return 0, nil }
	type part = func(f *flow) (int, error)
	detached := func(code part) part { return func(f *flow) (int, error) { orbit.Go(f, code); return 0, nil } }
	loop := func(parts ...part) part {
		return func(f *flow) (int, error) {
			for {
				for _, part := range parts {
					part(f)
				}
			}
		}
	}
	listener := func(parts ...part) part { return detached(loop(parts...)) }
	// Each gets one note, and then the signal that ends its block.
	cases := map[string]struct {
		begin  part
		listed string
	}{
		"endless poll":     {listener(job, poll), "job@1"},
		"condition":        {listener(job, block), "job@1"},
		"further signal":   {listener(job, answer), "job@1"},
		"two handlers":     {listener(job, detached(block), detached(block)), "job@1"},
		"wait in a race":   {listener(raced, block), "next@1.job@1"},
		"wait in a scope":  {listener(scoped, block), "next@1.job@1"},
		"wait in a helper": {listener(helped, block), "job@1"},
		"listener in a scope": {func(f *flow) (int, error) {
			orbit.Scope(f, "jobs", loop(job, block)).Start()
			return 0, nil
		}, "jobs@1.job@1"},
		"listener that has lost a Select": {func(f *flow) (int, error) {
			orbit.Select(f, orbit.Go(f, loop(job, poll)), f.Sleep("limit", 0))
			return 0, nil
		}, "job@1"},
		"handler of the block's own loop": {func(f *flow) (int, error) {
			job(f)
			orbit.Go(f, block)
			return orbit.Wait(f, "job", note, orbit.Timeout(0)).Get()
		}, "job@1"},

		"idle":            {listener(job, confirm), ""},
		"idle in a race":  {listener(raced, confirm), ""},
		"idle in a scope": {listener(scoped, confirm), ""},
		"idle in helpers": {listener(func(f *flow) (int, error) {
			orbit.Select(f, orbit.Go(f, job), orbit.Go(f, answer))
			return 0, nil
		}, confirm), ""},
		"cancelled": {listener(job, confirm, func(f *flow) (int, error) {
			handler := orbit.Go(f, block)
			f.Now()
			handler.Cancel()
			return 0, nil
		}), ""},
		"started by the block's own signal": {func(f *flow) (int, error) { job(f); return listener(block)(f) }, ""},
	}
	for name, c := range cases {
		for _, end := range []string{"return", "continue", "scope", "isolated"} {
			t.Run(name+"/"+end, func(t *testing.T) {
				x, path, options := newFixture(t), "main.", []orbit.FunctionOption{orbit.Uses(other)}
				body := func(f *flow) (int, error) { c.begin(f); return orbit.Wait(f, "close", proceed).Get() }
				if end == "isolated" {
					x.limits.MaxIdle, options = -1, append(options, orbit.IsolatedBlocks())
				} else if end == "scope" {
					x.limits.MaxIdle, path = -1, "main.outer@1."
				}
				r := x.launch(func(f *flow, input int) (int, error) {
					switch {
					case f.Run() > 1:
						return input, nil
					case end == "scope":
						defer func() { f.Sleep("replay", time.Millisecond).Get() }()
						return orbit.Scope(f, "outer", body).Get()
					case end == "continue":
						n, _ := body(f)
						return 0, f.ContinueAsNew(n)
					}
					return body(f)
				}, options...)
				r.send("note", 7)
				r.await("StepSucceeded", "job")
				r.await("StepAdded", "close")
				r.send("proceed", 2)
				if end != "continue" {
					r.await("WorkflowCompleted", "")
				}
				r.wantRedriven(2)
				if c.listed == "" {
					path = ""
				}
				r.wantListed(path + c.listed)
			})
		}
	}
}

func TestASignalThatAListenersBlockHasReceivedStaysConsumed(t *testing.T) {
	type part = func(f *flow) (int, error)
	for name, enter := range map[string]func(f *flow, add part){
		"Scope": func(f *flow, add part) { orbit.Scope(f, "next", add).Get() },
		"Race": func(f *flow, add part) {
			orbit.Race(f, "first", orbit.Scope(f, "next", add), f.Sleep("hour", time.Hour)).Get()
		},
		"Repeat": func(f *flow, add part) {
			turn := func(f *flow, _, _ int) (int, bool, error) { add(f); return 0, true, nil }
			orbit.Repeat(f, "turns", 0, turn).Get()
		},
	} {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.launchAfterSignals(func(f *flow, input int) (int, error) {
				if f.Run() > 1 {
					again, _ := orbit.Wait(f, "again", note, orbit.Timeout(time.Millisecond)).Get()
					return input + again, nil
				}
				total := 0
				add := func(f *flow) (int, error) {
					n, _ := orbit.Wait(f, "item", note).Get()
					total += n
					f.Sleep("throttle", 200*time.Millisecond).Get()
					return 0, nil
				}
				orbit.Go(f, func(f *flow) (int, error) {
					for {
						enter(f, add)
						x.do(f, "book").Get()
					}
				})
				orbit.Wait(f, "close", proceed).Get()
				return 0, f.ContinueAsNew(&total)
			})
			r.await("StepAdded", "continue_as_new")
			r.wantRedriven(1)
			r.wantListed("")
			x.wantEffects("book")
		})
	}
}

type cart struct{ total int }

func (c *cart) deposit(cents int) { c.total += cents }

func TestADepositOfABranchThatSleepsAndLosesIsPaidOnce(t *testing.T) {
	liveAndReplayed(t, "Race", func(x *fixture) {
		r := x.launch(func(f *flow, _ int) (paid int, _ error) {
			for _, pause := range []time.Duration{time.Hour, 0} {
				var c cart
				fill := orbit.Scope(f, "fill", func(f *flow) (int, error) {
					cents, _ := orbit.Wait(f, "add", note).Get()
					c.deposit(cents)
					f.Sleep("cooling_off", pause).Get()
					return 0, nil
				})
				orbit.Race(f, "period", fill, f.Sleep("end", time.Second)).Get()
				orbit.Step(f, "pay", x.effect, fmt.Sprint(c.total)).Get()
				paid += c.total
			}
			return paid, nil
		})
		r.send("note", 100)
		r.wantResult(100)
		x.wantEffects("0 100")
	})
}

func TestTheDepositsOfALongRepeatSurviveARestart(t *testing.T) {
	fetch := func(_ context.Context, turn int) (int, error) { return turn % 50 / 49, nil }
	code := func(f *flow, _ int) (int, error) {
		var c cart
		orbit.Repeat(f, "turns", 0, func(f *flow, _, turn int) (int, bool, error) {
			cents, err := orbit.Step(f, "fetch", fetch, turn).Get()
			c.deposit(cents)
			return 0, turn == 400, err
		}).Get()
		orbit.Wait(f, "close", proceed).Get()
		return c.total, nil
	}
	x := newFixture(t)
	r := x.leave(code, "close")
	r.send("proceed", 0)
	x.finish(r, code, 8)
}

func TestTheSignalOfALoserThatHasOnlyPausedIsAnOpenItem(t *testing.T) {
	pauses := map[string]func(f *flow){
		"now":   func(f *flow) { f.Now() },
		"sleep": func(f *flow) { f.Sleep("pause", time.Millisecond).Get() },
	}
	for name, pause := range pauses {
		for _, waitsAgain := range []bool{false, true} {
			code := func(f *flow, _ int) (int, error) {
				fetch := orbit.Go(f, func(f *flow) (int, error) {
					n, err := orbit.Wait(f, "job", note).Get()
					pause(f)
					return n, err
				})
				orbit.Select(f, fetch, orbit.Wait(f, "flag", proceed))
				orbit.Wait(f, "gate", proceed).Get()
				if waitsAgain {
					return orbit.Wait(f, "later", note).Get()
				}
				return 2, nil
			}
			liveAndReplayed(t, fmt.Sprint(name, waitsAgain), func(x *fixture) {
				r := x.leave(code, "")
				r.send("proceed", 0)
				r.send("note", 1)
				x.release(code, orbit.Uses(remote))
				r.await("StepSucceeded", map[string]string{"now": "now", "sleep": "pause"}[name])
				r.send("proceed", 0)
				if waitsAgain {
					r.send("note", 2)
				}
				r.wantResult(2)
				equal(x.T, r.openItems(), 1)
			})
		}
	}
}

func TestTheSignalOfAHelperWhoseResultIsUnreadGoesBackOrIsListed(t *testing.T) {
	job := func(f *flow) (int, error) { return orbit.Wait(f, "job", note).Get() }
	cases := map[string]struct {
		helper      func(f *flow) (int, error)
		next, items int
	}{
		"plain":        {job, 1, 0},
		"after a step": {func(f *flow) (int, error) { f.Publish("asked", true); return job(f) }, 1, 0},
		"stamped":      {func(f *flow) (int, error) { n, err := job(f); f.Now(); return n, err }, 2, 1},
		"discarded":    {func(f *flow) (int, error) { _, err := job(f); return 0, err }, 2, 1},
	}
	for name, c := range cases {
		for _, end := range []string{"return", "continue", "cancel"} {
			liveAndReplayed(t, name+"/"+end, func(x *fixture) {
				prefetch := func(f *flow) (int, error) {
					helper := orbit.Go(f, c.helper)
					f.Sleep("rest", 50*time.Millisecond).Get()
					for range 3 {
						x.do(f, "work").Get()
					}
					if end == "cancel" {
						helper.Cancel()
					}
					return 0, nil
				}
				code := func(f *flow, _ int) (int, error) {
					if end == "return" {
						orbit.Scope(f, "prefetch", prefetch).Get()
					} else if f.Run() == 1 {
						if prefetch(f); end == "continue" {
							return 0, f.ContinueAsNew(0)
						}
					}
					return orbit.Wait(f, "later", note).Get()
				}
				r := x.leave(code, "")
				r.send("note", 1, 2)
				x.release(code, orbit.Uses(remote))
				r.wantRedriven(c.next)
				// A signal that stays in the buffer is an item too.
				equal(x.T, r.openItems(), c.items+2-c.next)
				x.wantEffects("work work work")
			})
		}
	}
}
