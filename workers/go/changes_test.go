package orbit

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

func connectWithTickets(t *testing.T) *Client {
	client := connect(t, startNode(t, t.TempDir()), Credentials{})
	check(t, client.Deploy(t.Context(), string(must(os.ReadFile("../testdata/business-state.yaml")))))
	return client
}

func TestFilters(t *testing.T) {
	ctx, client := t.Context(), connectWithTickets(t)
	for size, team := range []string{"a,b", "a", `c"`} {
		start(t, client, "ticket", map[string]any{"team": team, "size": size}, StartOptions{ID: fmt.Sprint("t", size)})
	}
	start(t, client, "checkout", nil, StartOptions{ID: "c"})
	for must(client.Count(ctx, Filter{Statuses: []string{"FAILED"}})).Count != 2 {
		time.Sleep(20 * time.Millisecond)
	}
	child, later := collect(t, client.List(ctx, Filter{Workflow: "payment"}))[0].ID, time.Now().Add(time.Hour)
	matches := func(filter Filter, want ...string) {
		t.Helper()
		var ids []string
		for _, execution := range collect(t, client.List(ctx, filter)) {
			ids = append(ids, execution.ID)
		}
		slices.Sort(ids)
		slices.Sort(want)
		equal(t, fmt.Sprint(ids, must(client.Count(ctx, filter)).Count), fmt.Sprint(want, len(want)))
	}
	matches(Filter{Workflows: []string{"payment", "checkout"}}, "c", child)
	matches(Filter{AttributeIn: map[string][]string{"team": {"a,b", `c"`}}}, "t0", "t2")
	matches(Filter{Attributes: map[string]string{"*": "a"}}, "t1")
	matches(Filter{Problem: "stuck"})
	matches(Filter{ErrorCode: "CARD_DECLINED", Workflows: []string{"payment", "ticket"}}, child)
	matches(Filter{Parent: "c"}, child)
	matches(Filter{IDPrefix: "t1"}, "t1")
	matches(Filter{Step: "open"}, "t0", "t1", "t2")
	matches(Filter{FinishedUntil: later}, "c", child)
	matches(Filter{FinishedSince: later})
	for _, filter := range []Filter{
		{Workflows: []string{}}, {Workflows: []string{"a,b"}}, {AttributeIn: map[string][]string{"team": nil}},
	} {
		_, err := client.Count(ctx, filter)
		wantError(t, err, "empty")
	}
}

func TestChangeFeed(t *testing.T) {
	ctx, client := t.Context(), connectWithTickets(t)
	filter := ChangeFilter{Workflows: []string{"pay*"}, Statuses: []string{"failed"}}
	var cursor string
	var change Change
	began := time.Now()
	for page, err := range client.FollowChanges(ctx, filter, ChangeOptions{Wait: time.Minute}) {
		check(t, err)
		if cursor == "" {
			equal(t, time.Since(began) < time.Minute, true) // The first page does not wait.
			cursor = page.Cursor
			start(t, client, "payment", nil, StartOptions{ID: "p"})
		} else if len(page.Changes) > 0 {
			change = page.Changes[0]
			break
		}
	}
	equal(t, fmt.Sprintln(change.ExecutionID, change.ErrorCode, change.ExpectedFailure), "p CARD_DECLINED true\n")
	for _, options := range []ChangeOptions{{Cursor: cursor}, {FromOldest: true}} {
		equal(t, must(client.ReadChanges(ctx, filter, options)).Changes[0].ID, change.ID)
	}
	_, err := client.ReadChanges(ctx, ChangeFilter{Kinds: []string{}}, ChangeOptions{})
	wantError(t, err, "Kinds is empty")
	for _, err := range connectWithTickets(t).FollowChanges(ctx, filter, ChangeOptions{Cursor: cursor}) {
		equal(t, as[*RequestError](t, err).Code, "CURSOR_EXPIRED")
	}
}
