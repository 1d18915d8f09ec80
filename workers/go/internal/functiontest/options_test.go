package functiontest

import (
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func TestNoDeclarationOfAStepIsDropped(t *testing.T) {
	x := newFixture(t)
	conflicts := [][]orbit.Option{
		{orbit.Compensate(x.undo), orbit.Compensate(x.undo, orbit.Always())},
		{orbit.LateRun(), orbit.LateSkip()},
		{orbit.Was("charge"), orbit.Was("payment")},
		{orbit.Key(1), orbit.Key(2)},
	}
	x.release(func(f *flow, index int) (int, error) {
		return orbit.Step(f, "pay", x.effect, "pay", conflicts[index]...).Get() // pay
	})
	for index := range conflicts {
		x.start(index).wantSuspension("FUNCTION_INVALID", "a step takes only one", lineOf(t, "pay"))
	}
	x.wantEffects("")
}

func TestALaterSettingReplacesAnEarlierOne(t *testing.T) {
	newFixture(t).launch(func(f *flow, _ int) (int, error) {
		_, err := orbit.Wait(f, "wait", note, orbit.Timeout(time.Hour), orbit.Timeout(0)).Get()
		return len(orbit.ErrorCode(err)), nil
	}).wantResult(len("AWAIT_TIMEOUT"))
}
