package functiontest

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

// recorder keeps the errors of a test that is meant to fail.
type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Errorf(format string, arguments ...any) {
	r.errors += fmt.Sprintf(format, arguments...)
}

const completes = `[{name: completes, input: 1, expect: {status: completed}}]`

func TestCasesUseSimulatedTimeAndRunNoBody(t *testing.T) {
	x := newFixture(t)
	worker, _ := x.build(func(f *flow, _ int) (int, error) {
		f.Sleep("month", 30*24*time.Hour).Get()
		return x.do(f, "ship").Get()
	})
	cases := `[{name: ships, input: 1, mocks: {%s.ship: {output: 7}}, ` +
		`expect: {status: completed, output: %d, not_before: 30d}}]`
	orbittest.RunCases(t, worker, x.name, fmt.Sprintf(cases, x.name, 7))
	failed := &recorder{TB: t}
	orbittest.RunCases(failed, worker, x.name, fmt.Sprintf(cases, x.name, 8))
	contains(t, failed.errors, "1 failed")
	x.wantEffects("")
}

func TestACaseFindsCodeThatDiffersInAReplay(t *testing.T) {
	x, failed := newFixture(t), &recorder{TB: t}
	var calls atomic.Int32
	worker, _ := x.build(func(f *flow, _ int) (int, error) {
		return orbit.Step(f, "count", x.effect, fmt.Sprint(calls.Add(1))).Get()
	})
	orbittest.RunCases(failed, worker, x.name, completes)
	contains(t, failed.errors, "a replay of the code")
}

func TestACaseMayStopAScopeWhoseFinishedBlockHasASignal(t *testing.T) {
	x := newFixture(t)
	worker, _ := x.build(func(f *flow, _ int) (int, error) {
		scope := orbit.Scope(f, "order", func(f *flow) (int, error) {
			pay := x.do(f, "pay").Start()
			orbit.Scope(f, "inner", func(f *flow) (int, error) { return orbit.Wait(f, "item", note).Get() }).Get()
			pay.Get()
			_, err := f.Sleep("day", 24*time.Hour).Get()
			return 0, err
		}).Start()
		f.Sleep("limit", time.Minute).Get()
		scope.Cancel()
		return x.do(f, "close").Get()
	})
	cases := `[{name: keeps, input: 1, mocks: {%s.pay: {output: 1, after: 2s}}, ` +
		`signals: [{at: 1s, name: %s, payload: 7}], expect: {status: completed, excludes: [SignalReturned]}}]`
	orbittest.RunCases(t, worker, x.name, fmt.Sprintf(cases, x.name, "note"))
}

func TestExploreFindsAMissingCompensation(t *testing.T) {
	x, failed := newFixture(t), &recorder{TB: t}
	worker, _ := x.build(func(f *flow, _ int) (int, error) {
		if _, err := x.do(f, "pay", orbit.Compensate(x.undo)).Get(); err != nil {
			return 0, err
		}
		return x.do(f, "ship").Get()
	})
	cases := `[{name: completes, input: 1, mocks: {%s.undo: {output: 0}}, expect: {status: completed}}]`
	orbittest.Explore(failed, worker, x.name, fmt.Sprintf(cases, x.name))
	contains(t, failed.errors, "main.ship")
}

func TestCasesOfAnUnknownFunctionFail(t *testing.T) {
	x, failed := newFixture(t), &recorder{TB: t}
	worker, _ := x.build(func(*flow, int) (int, error) { return 0, nil })
	orbittest.RunCases(failed, worker, "misspelt", completes)
	contains(t, failed.errors, "no function misspelt", x.name)
}
