package functiontest

import (
	"fmt"
	"strings"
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

// The node ignores a step of the loser, but then releases the held results of the race. A replay would differ.
func TestNoStepIsSentForTheLoserOfADecidedRace(t *testing.T) {
	listen := func(f *flow) (int, error) {
		n, err := orbit.Wait(f, "left", note).Get()
		f.Publish("left", n)
		return 0, err
	}
	race := func(f *flow, branches ...*orbit.Future[int]) (int, error) {
		winner, err := orbit.Race(f, "race", branches[0], branches[1]).Get()
		f.Publish("is_first", winner == branches[0])
		return 0, err
	}
	forms := map[string]func(x *fixture, f *flow){
		"the race ends after a task of its loser, with a step beside it": func(x *fixture, f *flow) {
			pay := orbit.Go(f, func(f *flow) (int, error) {
				n, err := x.do(f, "pay").Get()
				f.Publish("paid", n)
				return 0, err
			})
			book := func(f *flow) (int, error) {
				orbit.Invoke(f, "book", bookTask, "room", orbit.Compensate(x.undo)).Get()
				return x.do(f, "confirm").Get()
			}
			orbit.Go(f, func(f *flow) (int, error) {
				return race(f, orbit.Scope(f, "book", book), orbit.Scope(f, "listen", listen))
			}).Get()
			pay.Get()
		},
		"the loser cancels a step": func(x *fixture, f *flow) {
			f.Sleep("buffer", time.Second).Get()
			race(f, orbit.Scope(f, "listen", listen), orbit.Scope(f, "replace", func(f *flow) (int, error) {
				held := x.do(f, "hold", orbit.Compensate(x.undo)).Start()
				f.Publish("status", "holding")
				held.Cancel()
				held.Get()
				return x.do(f, "confirm").Get()
			}))
		},
	}
	const cases = `[{name: replays, input: 1, expect: {status: completed},
		signals: [{at: 1ms, name: note, payload: 1}, {at: 1ms, name: note, payload: 2}],
		mocks: {book: {output: 0, after: 100ms}, %[1]s.undo: {output: 0, after: 10ms},
			%[1]s.pay: {output: 5, after: 110ms}}}]`
	for name, form := range forms {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			worker, _ := x.build(func(f *flow, _ int) (int, error) {
				form(x, f)
				return orbit.Wait(f, "rest", note).Get()
			}, orbit.Uses(bookTask))
			orbittest.RunCases(t, worker, x.name, fmt.Sprintf(strings.ReplaceAll(cases, "\t", " "), x.name))
		})
	}
}

var bookTask = orbit.TaskRef[string, int]("book", "1.0.0")
