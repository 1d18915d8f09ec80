package functiontest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func item(f *flow) (int, error) { return orbit.Wait(f, "item", note).Get() }

func nested(code body) body {
	return func(f *flow) (int, error) { return orbit.Go(f, code).Get() }
}

func scoped(code body) body {
	return func(f *flow) (int, error) { return orbit.Scope(f, "inner", code).Get() }
}

// followedBy returns code that returns the value of the first part.
func followedBy(first body, second func(f *flow)) body {
	return func(f *flow) (int, error) {
		n, err := first(f)
		second(f)
		return n, err
	}
}

// abandonHelper runs a helper whose result no code reads, and ends it in this way after the gate and use.
// The function returns the next note: one of these, or else 99.
func (x *fixture) abandonHelper(end string, helper body, use func(f *flow), notes ...any) run {
	prefetch := func(f *flow) (int, error) {
		unread := orbit.Go(f, helper)
		if end == "lose" || end == "branch" {
			orbit.Select(f, unread, f.Sleep("limit", 0))
		}
		gate(f)
		use(f)
		if end == "cancel" {
			unread.Cancel()
		}
		return 0, nil
	}
	r := x.launch(func(f *flow, _ int) (int, error) {
		if end == "return" {
			orbit.Scope(f, "prefetch", prefetch).Get()
		} else if end == "branch" {
			orbit.Race(f, "race", orbit.Scope(f, "prefetch", prefetch), f.Sleep("day", 24*time.Hour)).Get()
		} else if f.Run() == 1 {
			if prefetch(f); end == "continue" {
				return 0, f.ContinueAsNew(0)
			}
		}
		n, err := orbit.Wait(f, "later", note).Get()
		if n != 99 {
			orbit.Wait(f, "last", note).Get()
		}
		return n, err
	})
	r.await("StepAdded", "gate")
	r.send("note", notes...)
	return r
}

// finishAfter opens the gate when this step has succeeded.
func (r run) finishAfter(step string, next, items int) {
	r.t.Helper()
	r.await("StepSucceeded", step)
	r.send("proceed", 1)
	r.send("note", 99)
	r.wantRedriven(next)
	equal(r.t, r.openItems(), items)
}

var helperEnds = []string{"return", "continue", "cancel", "lose"}

func TestTheSignalsOfAnUnreadHelperNeverVanish(t *testing.T) {
	publish := func(f *flow) { f.Publish("status", true) }
	pay := func(f *flow) {
		orbit.Step(f, "pay", func(context.Context, int) (int, error) { return 0, nil }, 0).Get()
	}
	cases := map[string]struct {
		helper body
		notes  []any
		// last is the helper's last step.
		last        string
		next, items int
	}{
		"nested":       {nested(item), []any{5}, "item", 5, 0},
		"nested twice": {nested(nested(item)), []any{5}, "item", 5, 0},
		"All": {func(f *flow) (int, error) {
			values, err := orbit.All(f, orbit.Go(f, item))
			return slices.Max(append(values, 0)), err
		}, []any{5}, "item", 5, 0},
		"Select": {func(f *flow) (int, error) {
			inner := orbit.Go(f, item)
			if orbit.Select(f, inner, f.Sleep("day", 24*time.Hour)) != inner {
				return -1, nil
			}
			return inner.Get()
		}, []any{5}, "item", 5, 0},
		"zero payload of a race": {func(f *flow) (int, error) {
			wait := orbit.Wait(f, "item", note)
			orbit.Race(f, "first", wait, f.Sleep("day", 24*time.Hour)).Get()
			return wait.Get()
		}, []any{0}, "item", 0, 0},
		"nested, with an effect": {nested(followedBy(item, pay)), []any{5}, "pay", 99, 0},
		"scoped, with an effect": {followedBy(scoped(followedBy(item, pay)), publish), []any{5}, "status", 99, 0},
		"published":              {followedBy(item, publish), []any{5}, "status", 99, 1},
		"published in a helper":  {nested(followedBy(item, publish)), []any{5}, "status", 99, 1},
		"published and paid":     {followedBy(followedBy(item, publish), pay), []any{5}, "pay", 99, 0},
		"two signals":            {followedBy(item, func(f *flow) { item(f) }), []any{5, 6}, "item@2", 99, 2},
		"zero payload":           {item, []any{0}, "item", 0, 0},
		"nested zero payload":    {nested(item), []any{0}, "item", 0, 0},
		"published zero payload": {followedBy(item, publish), []any{0}, "status", 99, 1},
	}
	for name, c := range cases {
		for _, end := range append(helperEnds, "branch") {
			liveAndReplayed(t, name+"/"+end, func(x *fixture) {
				x.abandonHelper(end, c.helper, func(*flow) {}, c.notes...).finishAfter(c.last, c.next, c.items)
			})
		}
	}
}

func TestAPublishHandlesASignalUnlessItsListenerHasLost(t *testing.T) {
	listener := func(f *flow) (int, error) {
		_, err := item(f)
		f.Publish("status", true)
		return 0, err
	}
	for end, items := range map[string]int{"return": 0, "continue": 0, "cancel": 0, "lose": 1, "branch": 1} {
		liveAndReplayed(t, end, func(x *fixture) {
			x.abandonHelper(end, listener, func(*flow) {}, 5).finishAfter("status", 99, items)
		})
	}
}

func TestASignalThatHasSetADurationStaysConsumed(t *testing.T) {
	for name, use := range map[string]func(f *flow, d time.Duration){
		"sleep":   func(f *flow, d time.Duration) { f.Sleep("snooze", d).Get() },
		"timeout": func(f *flow, d time.Duration) { orbit.Wait(f, "snooze", proceed, orbit.Timeout(d)).Get() },
	} {
		for _, end := range helperEnds {
			liveAndReplayed(t, name+"/"+end, func(x *fixture) {
				var totals sync.Map // Each replay has its own Flow.
				helper := func(f *flow) (int, error) {
					n, err := item(f)
					totals.Store(f, n)
					return n, err
				}
				snooze := func(f *flow) {
					total, _ := totals.LoadOrStore(f, 0)
					use(f, time.Duration(1+total.(int))*time.Millisecond)
				}
				x.abandonHelper(end, helper, snooze, 5).finishAfter("item", 99, 0)
			})
		}
	}
}

func TestAHelperThatTheCodeReadsLeavesNoItem(t *testing.T) {
	published := followedBy(item, func(f *flow) { f.Publish("status", true) })
	for name, read := range map[string]body{
		"Get": nested(nested(published)),
		"Select": func(f *flow) (int, error) {
			orbit.Select(f, orbit.Go(f, nested(published)), f.Sleep("day", 24*time.Hour))
			return 5, nil
		},
		"after an unread helper": func(f *flow) (int, error) {
			var isDone bool
			shared := orbit.Go(f, item)
			orbit.Go(f, func(*flow) (int, error) { defer func() { isDone = true }(); return shared.Get() })
			f.WaitUntil(func() bool { return isDone })
			return shared.Get()
		},
	} {
		liveAndReplayed(t, name, func(x *fixture) {
			r := x.launch(func(f *flow, _ int) (int, error) { return read(f) })
			r.send("note", 5)
			r.wantResult(5)
			r.wantListed("")
		})
	}
}
