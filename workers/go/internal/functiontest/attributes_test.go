package functiontest

import (
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

var businessState = []orbit.FunctionOption{
	orbit.MutableAttribute("stage", "string", ""), orbit.MutableAttribute("owner", "string", "'ann'"),
	orbit.MutableAttribute("due", "time", ""), orbit.ExpectedFailures("CARD_DECLINED"),
}

func TestAttributeValuesMayChangeInARelease(t *testing.T) {
	x, due := newFixture(t), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	release := func(stage string) code {
		return func(f *flow, _ int) (int, error) {
			f.SetAttributes("review", map[string]any{"stage": stage, "due": &due})
			orbit.Wait(f, "packing", proceed).Get()
			f.SetAttributes("release", map[string]any{"owner": nil})
			return 0, orbit.Fail("CARD_DECLINED", nil)
		}
	}
	r := x.launch(release("review"), businessState...)
	r.await("StepAdded", "packing")
	equal(t, x.checkCode(release("in review"), businessState...), "passed ")
	x.release(release("in review"), businessState...)
	r.send("proceed", 1)
	r.await("WorkflowFailed", "")

	values := map[string]string{"stage": "review", "due": due.Format(time.RFC3339)}
	filter := orbit.Filter{Workflow: x.name, Attributes: values}
	page, err := node.Client.ListPage(t.Context(), filter, orbit.PageOptions{})
	check(t, err)
	equal(t, strings.Contains(string(page.Executions[0].Attributes), "owner"), false)
	failures := orbit.ChangeFilter{Workflows: []string{x.name}, Statuses: []string{"FAILED"}}
	for page, err := range node.Client.FollowChanges(t.Context(), failures, orbit.ChangeOptions{FromOldest: true}) {
		if check(t, err); len(page.Changes) > 0 {
			equal(t, page.Changes[0].ExpectedFailure, true)
			break
		}
	}
}

func TestAnUndeclaredAttributeSuspends(t *testing.T) {
	newFixture(t).launch(func(f *flow, _ int) (int, error) {
		f.SetAttributes("mark", map[string]any{"missing": 1})
		return 0, nil
	}, businessState...).wantSuspension("FUNCTION_INVALID", "missing")
}
