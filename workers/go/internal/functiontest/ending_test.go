package functiontest

import (
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func TestTheNextInputNeverLacksTheChangeOfAListener(t *testing.T) {
	inputs := map[string]func(total *int) any{
		"pointer":           func(total *int) any { return total },
		"func":              func(total *int) any { return func() int { return *total } },
		"constant":          func(*int) any { return 2 },
		"copy":              func(total *int) any { return *total },
		"pointer to a copy": func(total *int) any { return new(*total) },
	}
	for name, input := range inputs {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			r := x.launchAfterSignals(func(f *flow, total int) (int, error) {
				if f.Run() > 1 {
					return total, nil
				}
				orbit.Go(f, func(f *flow) (int, error) {
					n, _ := orbit.Wait(f, "item", note).Get()
					x.do(f, "credit").Get()
					total += n
					return 0, nil
				})
				orbit.Wait(f, "close", proceed).Get()
				return 0, f.ContinueAsNew(input(&total))
			})
			if name == "copy" || name == "pointer to a copy" {
				r.wantSuspension("FUNCTION_INVALID", "before a listener had finished", "ContinueAsNew(func()")
			} else {
				r.wantRedriven(2)
			}
		})
	}
}

func TestAReturnWaitsForTheBacklogOfAThrottledConsumer(t *testing.T) {
	x := newFixture(t)
	code := func(f *flow, _ int) (int, error) {
		backlog := 0
		consume := func(f *flow) (int, error) {
			for ; backlog > 0; backlog-- {
				x.do(f, "charge").Get()
				f.Sleep("throttle", time.Millisecond).Get()
			}
			return 0, nil
		}
		orbit.Go(f, func(f *flow) (int, error) {
			for {
				orbit.Wait(f, "item", note).Get()
				if backlog++; backlog == 1 {
					orbit.Go(f, consume)
				}
			}
		})
		return orbit.Wait(f, "close", proceed).Get()
	}
	x.release(code)
	x.stop()
	r := x.start(1)
	for range 40 {
		r.send("note", 1)
	}
	r.send("proceed", 2)
	x.release(code)
	r.wantResult(2)
	equal(t, len(x.effects), 40)
}
