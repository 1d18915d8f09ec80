package orbit

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit/api"
)

func TestClientOperationsWithOneBrokenNode(t *testing.T) {
	ctx := t.Context()
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	client := connect(t, broken.Listener.Addr().String()+","+startNode(t, t.TempDir()), Credentials{})

	execution := start(t, client, "waiting", map[string]int{"n": 7}, StartOptions{ID: "w-1"})
	start(t, client, "waiting", map[string]int{"n": 7}, StartOptions{ID: "w-1"})
	_, err := client.Start(ctx, "waiting", map[string]int{"n": 8}, StartOptions{ID: "w-1"})
	equal(t, as[*RequestError](t, err).Code, "EXECUTION_EXISTS")

	var given int
	check(t, execution.Query(ctx, "given", &given))
	equal(t, given, 7)

	expired, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	equal(t, errors.Is(execution.Result(expired, nil), context.DeadlineExceeded), true)

	check(t, execution.SignalOnce(ctx, "paid", 5, "invoice-1"))
	equal(t, output(t, client.Execution("w-1")), "5")
	check(t, execution.SignalOnce(ctx, "paid", 5, "invoice-1"))
	wantError(t, execution.Signal(ctx, "paid", 5), "EXECUTION_FINISHED")

	execution = start(t, client, "waiting", nil, StartOptions{})
	check(t, execution.Cancel(ctx, "ordered twice"))
	equal(t, as[*ExecutionError](t, execution.Result(ctx, nil)).Status, "CANCELLED")
}

// The state has room for the output of the step, but not also for that of the execution.
func TestOutputOmittedFromTheState(t *testing.T) {
	address := startNode(t, t.TempDir())
	execution := start(t, connect(t, address, Credentials{}), "waiting", nil, StartOptions{})
	check(t, execution.Signal(t.Context(), "paid", strings.Repeat("x", 2_000_000)))
	equal(t, len(output(t, execution)), 2_000_002)
}

func collect[T any](t *testing.T, items iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for item, err := range items {
		check(t, err)
		all = append(all, item)
	}
	return all
}

func TestListAndCount(t *testing.T) {
	ctx, client := t.Context(), connect(t, startNode(t, t.TempDir()), Credentials{})
	for i := range 52 { // The default page holds 50.
		equal(t, start(t, client, "waiting", nil, StartOptions{ID: fmt.Sprint("e", i)}).Created, true)
	}
	equal(t, start(t, client, "waiting", nil, StartOptions{ID: "e0"}).Created, false)
	check(t, client.Execution("e1").Pause(ctx))
	check(t, client.Execution("e2").ForceCancel(ctx, "test"))
	stopped := Filter{Statuses: []string{"paused", "CANCELLED"}, Workflow: "waiting"}
	for must(client.Count(ctx, stopped)).Count != 2 || must(client.Count(ctx, Filter{})).Count != 52 {
		time.Sleep(20 * time.Millisecond) // The index lags.
	}
	equal(t, len(collect(t, client.List(ctx, Filter{}))), 52)
	equal(t, len(collect(t, client.List(ctx, stopped))), 2)
	equal(t, len(collect(t, client.List(ctx, Filter{Since: time.Now().Add(time.Hour)}))), 0)
	paused := collect(t, client.List(ctx, Filter{Statuses: []string{"PAUSED"}}))[0]
	equal(t, fmt.Sprint(paused.ID, " ", paused.CreatedAt.IsZero(), paused.FinishedAt.IsZero()), "e1 false true")
	page := must(client.ListPage(ctx, Filter{}, PageOptions{Size: 40}))
	equal(t, len(must(client.ListPage(ctx, Filter{}, PageOptions{Cursor: page.NextCursor})).Executions), 12)
	for _, err := range client.List(ctx, Filter{Statuses: []string{"ASLEEP"}}) {
		wantError(t, err, "INVALID_REQUEST")
	}
	equal(t, len(must(client.Stub().ListWorkflows(ctx, &api.ListWorkflowsRequest{})).Workflows), 2)
}

func TestLifeOfAnExecution(t *testing.T) {
	address := startNode(t, t.TempDir())
	ctx, client := t.Context(), connect(t, address, Credentials{})
	options := SignalWithStartOptions{ID: "w", Signal: "paid", Payload: 5, DedupID: "once"}
	execution := must(client.SignalWithStart(ctx, "waiting", nil, options))
	equal(t, execution.Created, true)
	equal(t, output(t, execution), "5")

	start(t, client, "waiting", nil, StartOptions{ID: "paused"})
	check(t, client.Execution("paused").Pause(ctx))
	options.ID = "paused"
	execution = must(client.SignalWithStart(ctx, "waiting", nil, options))
	var state struct{ Status string }
	check(t, execution.State(ctx, &state))
	equal(t, fmt.Sprint(state.Status, " ", execution.Created), "PAUSED false")
	check(t, execution.Resume(ctx))
	equal(t, output(t, execution), "5")

	defer serve(t, testWorker(address, WorkerOptions{}, func(context.Context, any) (any, error) {
		return nil, Fail("REFUSED", nil).Final()
	}))()
	execution = start(t, client, "one", nil, StartOptions{})
	wantError(t, execution.Result(ctx, nil), "REFUSED")
	wantError(t, execution.Redrive(ctx, RedriveOptions{Steps: []string{}}), "Steps is empty")
	check(t, execution.Redrive(ctx, RedriveOptions{Steps: []string{"work"}, Action: RedriveResolve, Output: 7}))
	equal(t, output(t, execution), "7")

	events := collect(t, execution.History(ctx, HistoryOptions{From: 2, PageSize: 2}))
	equal(t, len(events), len(collect(t, execution.History(ctx, HistoryOptions{})))-1)
	last := events[len(events)-1]
	equal(t, fmt.Sprint(last.Seq, " ", last.Time.IsZero()), fmt.Sprint(len(events)+1, " false"))
	equal(t, last.Type, "WorkflowCompleted")
	equal(t, collect(t, execution.Runs(ctx))[0].Status, "COMPLETED")
	check(t, execution.Delete(ctx))
	wantError(t, execution.State(ctx, &state), "NOT_FOUND")

	_, err := client.Start(ctx, "one", map[string]string{"a": strings.Repeat("x", 5<<20)}, StartOptions{})
	wantError(t, err, "PAYLOAD_TOO_LARGE")
}
