package functiontest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"orbit-sdk/orbit"
)

// checkCode returns the results of a check as text.
func (x *fixture) checkCode(code code, options ...orbit.FunctionOption) (text string) {
	worker, _ := x.build(code, options...)
	for result, err := range node.Client.CheckFunctions(x.Context(), worker) {
		check(x.T, err)
		text += fmt.Sprint(result.Status, " ", result.Reason)
	}
	return text
}

// shop returns code that runs these steps, waits, and ships.
func (x *fixture) shop(steps func(f *flow)) code {
	return func(f *flow, _ int) (int, error) {
		steps(f)
		orbit.Wait(f, "packing", proceed).Get()
		return x.do(f, "ship").Get()
	}
}

func TestDeclaredChangesRepeatNothing(t *testing.T) {
	x := newFixture(t)
	old := x.shop(func(f *flow) {
		x.do(f, "charge").Get()
		x.do(f, "coupon").Get()
	})
	changed := x.shop(func(f *flow) {
		if x.do(f, "fraud", orbit.LateSkip()).IsSkipped() {
			orbit.Step(f, "payment", x.effect, "charge", orbit.Was("charge")).Get()
		}
		x.do(f, "receipt", orbit.LateRun()).Get()
	})
	r := x.launch(old)
	r.await("StepAdded", "packing")
	equal(t, x.checkCode(old), "passed ")
	contains(t, x.checkCode(changed), "failed FUNCTION_DIVERGED", "main.coupon@1")
	contains(t, x.checkCode(changed, orbit.Retired("coupon")), "unchecked", "late step main.receipt@1")
	x.wantEffects("charge coupon")

	x.release(changed, orbit.Retired("coupon"))
	r.send("proceed", 1)
	r.wantResult(4)
	x.wantEffects("charge coupon receipt ship")
}

func declineText(context.Context, string) (int, error) { return 0, orbit.Fail("DECLINED", nil).Final() }

func TestAnOpenStepGetsNoInputThatItsCompensationLacks(t *testing.T) {
	x := newFixture(t)
	r := x.launch(func(f *flow, _ int) (int, error) {
		return orbit.Step(f, "charge", declineText, "100", orbit.Compensate(x.undo), orbit.SuspendOnFailure()).Get()
	})
	r.await("StepSuspended", "charge")
	x.release(func(f *flow, _ int) (int, error) {
		return orbit.Step(f, "charge", x.effect, "55", orbit.Compensate(x.undo), orbit.Was("charge")).Get()
	})
	r.redrive()
	r.wantSuspension("FUNCTION_DIVERGED", `its compensation would get the recorded input "100"`)
	x.wantEffects("")
}

func TestAFailedLateStepIsNamed(t *testing.T) {
	x := newFixture(t)
	old := x.shop(func(*flow) {})
	r := x.launch(old)
	r.await("StepAdded", "packing")
	x.release(func(f *flow, n int) (int, error) {
		if _, err := orbit.Step(f, "fee", declineText, "1", orbit.LateRun()).Get(); err != nil {
			return 0, err
		}
		return old(f, n)
	})
	r.send("proceed", 1)
	r.wantSuspension("FUNCTION_DIVERGED", "the late step main.fee@1 has failed with DECLINED")
}

func TestAnUndeclaredChangeSuspendsBeforeAnyEffect(t *testing.T) {
	x := newFixture(t)
	inScope := func(f *flow, names ...string) {
		orbit.Scope(f, "order", func(f *flow) (int, error) {
			for _, name := range names {
				x.do(f, name).Get()
			}
			return 0, nil
		}).Get()
	}
	old := x.shop(func(f *flow) { inScope(f, "charge") })
	r := x.launch(old)
	r.await("StepAdded", "packing")
	contains(t, x.checkCode(x.shop(func(f *flow) { inScope(f) })), "failed", "no longer requests main.order@1.charge@1")
	movedIn := x.shop(func(f *flow) { inScope(f, "charge", "ship") })
	contains(t, x.checkCode(movedIn), "failed", "would never run")

	x.release(movedIn)
	r.send("proceed", 1)
	r.wantSuspension("FUNCTION_DIVERGED", "would never run")
	x.release(old)
	r.redrive()
	r.wantRedriven(4)
	x.wantEffects("charge ship")
}

func TestAnInputMayGainNullFieldsAndChangeTheirOrder(t *testing.T) {
	type before struct{ A, B int }
	type after struct {
		B, A int
		C    *int
	}
	x := newFixture(t)
	with := func(input any) code {
		return x.shop(func(f *flow) { orbit.Repeat(f, "loop", input, once).Get() })
	}
	x.launch(with(before{A: 1, B: 2})).await("StepAdded", "packing")
	equal(t, x.checkCode(with(after{A: 1, B: 2})), "passed ")
	contains(t, x.checkCode(with(after{A: 2, B: 1})), "failed", "differs in its input")
}

func once(f *flow, state any, _ int) (any, bool, error) {
	_, err := orbit.Wait(f, "never", note, orbit.Timeout(1)).Get()
	return state, err != nil, nil
}

func TestAReplayRestoresWhatFinishedBlocksHaveAssigned(t *testing.T) {
	for name, hasSteps := range map[string]bool{"with steps": true, "without steps": false} {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			code := func(f *flow, _ int) (total int, _ error) {
				orbit.Repeat(f, "add", 0, func(f *flow, _, n int) (int, bool, error) {
					if total += n; hasSteps {
						f.Now()
					}
					return 0, hasSteps && n == 4 || !hasSteps, nil
				}).Get()
				orbit.Wait(f, "wait", proceed).Get()
				return total, nil
			}
			r := x.launch(code)
			r.await("StepAdded", "wait")
			x.release(code)
			r.send("proceed", 1)
			r.wantResult(map[bool]int{true: 10, false: 1}[hasSteps])
		})
	}
}

func TestIsolatedBlocksResumeAtTheOpenIteration(t *testing.T) {
	x := newFixture(t)
	var replayed, iterations atomic.Int32
	x.limits.OnReplay = func(_ string, steps int) { replayed.Store(int32(steps)) }
	code := func(f *flow, _ int) (int, error) {
		return orbit.Repeat(f, "add", 0, func(f *flow, total, n int) (int, bool, error) {
			if iterations.Add(1); n == 40 {
				orbit.Wait(f, "wait", proceed).Get()
			}
			f.Now()
			return total + n, n == 40, nil
		}).Get()
	}
	r := x.launch(code, orbit.IsolatedBlocks())
	r.await("StepAdded", "wait")
	x.release(code, orbit.IsolatedBlocks())
	r.send("proceed", 1)
	r.wantResult(820)
	equal(t, iterations.Load(), 41)
	equal(t, replayed.Load() > 0 && replayed.Load() < 10, true)
}
