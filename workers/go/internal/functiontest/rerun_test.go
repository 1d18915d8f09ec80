package functiontest

import (
	"strings"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/api"
)

func TestARerunKeepsAStepThatHasTheExecutionIDOnlyWithWas(t *testing.T) {
	t.Parallel()
	x, verdict := newFixture(t), orbit.KeyedSignalRef[int]("verdict")
	build := func(option orbit.Option) code {
		return func(f *flow, _ int) (int, error) {
			orbit.Wait(f, "check", verdict, orbit.CorrelationKey(f.ExecutionID()), option).Get()
			return x.do(f, "ship").Get()
		}
	}
	first := x.launch(build(orbit.Option{}), orbit.Uses(verdict))
	_, err := node.Client.SignalByKey(t.Context(), x.name, "verdict", first.ID, 1, orbit.SignalByKeyOptions{})
	check(t, err)
	first.wantResult(4)
	response, err := node.Client.Stub().RerunExecution(t.Context(),
		&api.RerunExecutionRequest{ExecutionId: first.ID, FromStep: "ship"})
	check(t, err)
	second := run{t, node.Client.Execution(response.ExecutionId)}
	second.wantSuspension("FUNCTION_DIVERGED", "A rerun has another ExecutionID")
	x.release(build(orbit.Was("check")), orbit.Uses(verdict))
	second.redrive()
	second.wantRedriven(4)
	x.wantEffects("ship ship")
}

func TestARerunWarnsOfTheSignalsThatItDoesNotGet(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	first := x.launch(func(f *flow, _ int) (int, error) { return orbit.Wait(f, "bid", note).Get() })
	first.send("note", 7)
	first.wantResult(7)
	response, err := node.Client.Stub().RerunExecution(t.Context(),
		&api.RerunExecutionRequest{ExecutionId: first.ID, FromStep: "bid"})
	check(t, err)
	contains(t, strings.Join(response.Warnings, "\n"), "its repeated waits had taken (1)")
}

func TestARerunWarnsThatACompensatedStepGetsItsOldUUID(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	first := x.launch(func(f *flow, _ int) (int, error) {
		x.do(f, "quote").Get()
		x.do(f, "pay", orbit.Compensate(x.undo)).Get()
		return 0, orbit.Fail("SOLD_OUT", nil)
	})
	first.await("WorkflowFailed", "")
	for from, warnings := range map[string]int{"pay": 1, "main": 0} {
		request := &api.RerunExecutionRequest{ExecutionId: first.ID, FromStep: from, DryRun: true}
		response, err := node.Client.Stub().RerunExecution(t.Context(), request)
		check(t, err)
		equal(t, strings.Count(strings.Join(response.Warnings, "\n"), "old random values"), warnings)
	}
}
