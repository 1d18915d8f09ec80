package functiontest

import (
	"math"
	"strings"
	"testing"

	"orbit-sdk/orbit"
)

func TestADurationWithoutAUnitIsLoggedOnce(t *testing.T) {
	x := newFixture(t)
	x.limits.MaxIdle = -1
	x.launch(func(f *flow, _ int) (int, error) {
		for range 2 {
			orbit.Wait(f, "wait", note, orbit.Timeout(30)).Get() // unit
		}
		return 1, nil
	}).wantResult(1)
	contains(t, x.logged(), "may lack a unit", lineOf(t, "unit"))
	equal(t, strings.Count(x.logged(), "may lack a unit"), 1)
}

func TestADurationAboveTheLimitNamesItsLine(t *testing.T) {
	newFixture(t).launch(func(f *flow, _ int) (int, error) {
		return orbit.Wait(f, "wait", note, orbit.Timeout(math.MaxInt64)).Get() // for ever
	}).wantSuspension("FUNCTION_INVALID", "at most 100 years", lineOf(t, "for ever"))
}
