package orbit

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"orbit-sdk/orbit/internal/gen/apipb"
)

func TestAnEarlyKeyedSignalIsKeptAndDeduplicated(t *testing.T) {
	ctx, client := t.Context(), connect(t, startNode(t, t.TempDir()), Credentials{})
	check(t, client.Deploy(ctx, `
name: keyed
version: 1.0.0
signals: {paid: {}}
steps: [{id: paid, await: {signal: paid, key: "${input.key}"}}]
result: "${steps.paid.output}"`))
	send := func(ttl time.Duration) (KeyedSignal, error) {
		return client.SignalByKey(ctx, "keyed", "paid", "7", 500, SignalByKeyOptions{DedupID: "d", TTL: ttl})
	}
	_, err := send(60)
	wantError(t, err, "INVALID_REQUEST")
	equal(t, must(send(time.Hour)).State, "kept")
	equal(t, must(send(0)).Duplicate, true)
	equal(t, output(t, start(t, client, "keyed", map[string]int{"key": 7}, StartOptions{})), "500")
}

func TestDeferredTasksFreeTheirSlotAndEndByToken(t *testing.T) {
	address, tokens := startNode(t, t.TempDir()), make(chan string, 2)
	ctx, client := t.Context(), connect(t, address, Credentials{})
	stop := serve(t, testWorker(address, WorkerOptions{Slots: 1}, func(ctx context.Context, _ any) (any, error) {
		tokens <- must(CompletionToken(ctx))
		return nil, Defer(ctx)
	}))
	paid, first := start(t, client, "one", nil, StartOptions{}), <-tokens
	refused, second := start(t, client, "one", nil, StartOptions{}), <-tokens
	stop()
	equal(t, must(client.CompleteDeferred(ctx, first, 5)), DeferredResult{Accepted: true})
	equal(t, must(client.CompleteDeferred(ctx, first, 6)), DeferredResult{Reason: "already used"})
	equal(t, output(t, paid), "5")
	equal(t, must(client.FailDeferred(ctx, second, Fail("REFUSED", nil).Final().WithDetails(1))).Accepted, true)
	failure := as[*ExecutionError](t, refused.Result(ctx, nil))
	equal(t, failure.Code+string(failure.Details), "REFUSED1")
	_, err := client.CompleteDeferred(ctx, "wrong", nil)
	wantError(t, err, "NOT_FOUND")
}

func TestDeferringNeedsATokenEvenIfTheErrorIsIgnored(t *testing.T) {
	handler := func(ctx context.Context, withToken bool) (any, error) {
		if withToken {
			equal(t, must(CompletionToken(ctx)), "test")
		}
		equal(t, Defer(ctx) == nil, withToken)
		return make(chan int), nil
	}
	task := &Task{}
	_, err := RunTask(t.Context(), handler, true, task)
	equal(t, err, ErrDeferred)
	_, err = RunTask(t.Context(), handler, false, task)
	wantError(t, err, "NO_COMPLETION_TOKEN")
}

func TestAStreamShowsHeartbeatsAndTheWholeHistory(t *testing.T) {
	address := startNode(t, t.TempDir())
	seen, see := context.WithCancel(t.Context())
	defer serve(t, testWorker(address, WorkerOptions{}, func(ctx context.Context, _ any) (any, error) {
		err := TaskFrom(ctx).Heartbeat(50)
		<-seen.Done()
		return nil, err
	}))()
	defer see()
	execution := start(t, connect(t, address, Credentials{}), "one", nil, StartOptions{})
	var events []Event
	var last Update
	for update, err := range execution.Stream(t.Context(), StreamOptions{}) {
		check(t, err)
		if last = update; update.Kind == "event" {
			events = append(events, update.Event)
		} else if update.Unit+string(update.Details) == "work50" {
			see()
		}
	}
	equal(t, last.Status, "COMPLETED")
	equal(t, reflect.DeepEqual(events, collect(t, execution.History(t.Context(), HistoryOptions{}))), true)
}

// mockedExecution answers each stream with the requested event of run 2, and then calls end.
func mockedExecution(t *testing.T, end func(grpc.ServerStream, *apipb.StreamExecutionRequest) error) *Execution {
	client := must(NewClient(startMock(t, func(s grpc.ServerStream) error {
		var request apipb.StreamExecutionRequest
		if err := s.RecvMsg(&request); err != nil || request.GetFrom() == 4 {
			return refuse(s, codes.Unimplemented, "METHOD_NOT_ALLOWED")
		}
		for _, kind := range []string{"event", "keepalive"} {
			s.SendMsg(&apipb.ExecutionUpdate{Kind: kind, Run: 2, Seq: max(request.GetFrom(), 1)})
		}
		return end(s, &request)
	}), ClientOptions{}))
	t.Cleanup(func() { client.Close() })
	return client.Execution("e")
}

func TestAStreamResumesUntilItMeetsAnOldNode(t *testing.T) {
	runs := make(chan uint32, 3)
	execution := mockedExecution(t, func(s grpc.ServerStream, request *apipb.StreamExecutionRequest) error {
		runs <- request.GetRun()
		switch request.GetFrom() {
		case 2:
			return refuse(s, codes.Unavailable, "NO_LEADER")
		case 3:
			<-s.Context().Done()
		}
		return nil
	})
	var seqs []uint64
	var last error
	for update, err := range execution.stream(t.Context(), StreamOptions{}, 50*time.Millisecond) {
		seqs, last = append(seqs, update.Seq), err
	}
	equal(t, fmt.Sprint(seqs, <-runs+<-runs+<-runs), "[1 2 3 0] 4")
	wantError(t, last, "too old")
}

func TestAStreamEndsWithItsLoopOrContext(t *testing.T) {
	ended := make(chan struct{}, 2)
	execution := mockedExecution(t, func(s grpc.ServerStream, _ *apipb.StreamExecutionRequest) error {
		ended <- <-s.Context().Done()
		return nil
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range execution.Stream(ctx, StreamOptions{}) {
		break
	}
	<-ended
	var last error
	for _, last = range execution.Stream(ctx, StreamOptions{}) {
		cancel()
	}
	equal(t, errors.Is(last, context.Canceled), true)
}
