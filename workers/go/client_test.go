package orbit

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
