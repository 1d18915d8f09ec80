package functiontest

import (
	"errors"
	"math"
	"runtime"
	"strings"
	"testing"

	"orbit-sdk/orbit"
)

func TestABadEndingNamesItsCode(t *testing.T) {
	large := strings.Repeat("x", 3<<20)
	for _, c := range []struct {
		name, code, message string
		run                 func(*flow, int) (any, error)
	}{
		{"no JSON", "FUNCTION_INVALID", "its result is not JSON", func(*flow, int) (any, error) { // no JSON
			return math.NaN(), nil
		}},
		{"large", "FUNCTION_INVALID", "its result has", func(*flow, int) (any, error) { // large
			return large, nil
		}},
		{"next run", "FUNCTION_INVALID", "its input has", func(f *flow, _ int) (any, error) {
			return nil, f.ContinueAsNew(large) // next run
		}},
		{"plain error", "UNHANDLED_ERROR", "no such row", func(f *flow, _ int) (any, error) {
			find := func(*flow) (int, error) { return 0, errors.New("no such row") }
			return orbit.Scope(f, "find", find).Get() // plain error
		}},
		{"nil error", "UNHANDLED_ERROR", "a nil *orbit.Failure",
			func(*flow, int) (any, error) { return nil, (*orbit.Failure)(nil) }, // nil error
		},
		{"exit", "UNHANDLED_ERROR", "runtime.Goexit", func(*flow, int) (any, error) { // exit
			runtime.Goexit()
			return nil, nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			x := newFixture(t)
			worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger()})
			x.serve(worker, orbit.Function(worker, x.name, "1.0.0", c.run))
			x.start(1).wantSuspension(c.code, c.message, lineOf(t, c.name))
		})
	}
}
