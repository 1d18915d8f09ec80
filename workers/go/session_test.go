package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

func TestLimitsComeFromTheWelcome(t *testing.T) {
	node := startScriptedNode(t, &workerpb.RegisterResponse{MaxPayloadBytes: 5})
	defer serve(t, testWorker(node.address, WorkerOptions{Grace: -1}, echo))()
	node.dispatch(scriptedTask("long", "k"))
	equal(t, node.next(), "long OUTPUT_TOO_LARGE")
}

func TestAttemptsWithOneKeyDoNotOverlap(t *testing.T) {
	node := startScriptedNode(t, &workerpb.RegisterResponse{})
	release := make(chan struct{})
	var starts atomic.Int32
	defer serve(t, testWorker(node.address, WorkerOptions{Grace: -1}, func(_ context.Context, token any) (any, error) {
		if token == "other" {
			return 0, nil
		}
		<-release
		return starts.Add(1), nil
	}))()
	expiring := scriptedTask("expiring", "k")
	expiring.TimeoutMs = proto.Uint64(1)
	node.dispatch(scriptedTask("a", "k"), scriptedTask("cancelled", "k"), expiring, scriptedTask("b", "k"))
	equal(t, node.next(), "expiring STOPPED")
	node.cancel("a") // Its handler ignores this.
	node.cancel("cancelled")
	equal(t, node.next(), "cancelled STOPPED")
	node.dispatch(scriptedTask("c", "k"), scriptedTask("other", "k2"))
	equal(t, node.next(), "other 0")
	close(release)
	equal(t, node.next()+", "+node.next()+", "+node.next(), "a 1, b 2, c 3")
}

func TestCancelReasons(t *testing.T) {
	node := startScriptedNode(t, &workerpb.RegisterResponse{})
	defer serve(t, testWorker(node.address, WorkerOptions{Grace: -1}, func(ctx context.Context, _ any) (any, error) {
		<-ctx.Done()
		return fmt.Sprint(TaskFrom(ctx).CancelReason(), ": ", context.Cause(ctx)), nil
	}))()
	node.dispatch(scriptedTask("a", "a"))
	node.cancel("a")
	equal(t, node.next(), `a "requested: context canceled"`)

	// The node's cancel may arrive just before the local timer expires.
	ctx, cancel := context.WithTimeout(t.Context(), timeoutTolerance)
	d := &delivery{task: &Task{}, ctx: ctx, cancel: cancel}
	d.task.watch(ctx)
	d.cancelByNode()
	d.task.setReason(CancelShutdown)
	equal(t, d.task.CancelReason(), CancelTimeout)

	reason := func(ctx context.Context, _ any) (CancelReason, error) { return TaskFrom(ctx).CancelReason(), nil }
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	equal(t, must(RunTask(expired, reason, nil, nil)), CancelTimeout)
	equal(t, must(RunTask(t.Context(), reason, nil, nil)), "")
}

func TestShutdownSignalPrecedesTheCancel(t *testing.T) {
	address := startNode(t, t.TempDir())
	execution := start(t, connect(t, address, Credentials{}), "one", nil, StartOptions{})
	started := make(chan struct{}, 10)
	stop := serve(t, testWorker(address, WorkerOptions{}, func(ctx context.Context, _ any) (any, error) {
		started <- struct{}{}
		<-TaskFrom(ctx).ShuttingDown
		return "early", ctx.Err()
	}))
	<-started
	stop()
	equal(t, output(t, execution), `"early"`)
}

func TestRunReturnsDespiteAStuckHandler(t *testing.T) {
	t.Parallel()
	node := startScriptedNode(t, &workerpb.RegisterResponse{})
	started := make(chan struct{})
	stop := serve(t, testWorker(node.address, WorkerOptions{Grace: -1}, func(context.Context, any) (any, error) {
		close(started)
		<-t.Context().Done()
		return nil, nil
	}))
	node.dispatch(scriptedTask("a", "k"))
	<-started
	stop()
}

func TestTaskInterceptors(t *testing.T) {
	node := startScriptedNode(t, &workerpb.RegisterResponse{})
	busy := errors.New("busy")
	worker := testWorker(node.address, WorkerOptions{Grace: -1}, func(_ context.Context, input any) (any, error) {
		if input == "busy12" {
			return nil, busy
		}
		return input, nil
	})
	for _, mark := range []string{"1", "2"} {
		worker.Use(func(ctx context.Context, input json.RawMessage, next TaskFunc) (json.RawMessage, error) {
			switch string(input) {
			case `"panic"`:
				panic("in an interceptor")
			case `"garbage"`:
				return json.RawMessage("{"), nil
			}
			output, err := next(ctx, json.RawMessage(strings.TrimSuffix(string(input), `"`)+mark+`"`))
			if errors.Is(err, busy) {
				err = Fail("BUSY", err)
			}
			return output, err
		})
	}
	defer serve(t, worker)()
	for token, want := range map[string]string{
		"a": `"a12"`, "busy": "BUSY", "panic": "UNHANDLED_ERROR", "garbage": "INVALID_OUTPUT",
	} {
		node.dispatch(scriptedTask(token, token))
		equal(t, node.next(), token+" "+want)
	}
}

func TestNoStackTraces(t *testing.T) {
	node := startScriptedNode(t, &workerpb.RegisterResponse{})
	var log strings.Builder
	options := WorkerOptions{Grace: -1, NoStackTraces: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	stop := serve(t, testWorker(node.address, options, func(context.Context, any) (any, error) { panic("boom") }))
	node.dispatch(scriptedTask("a", "k"))
	fail := (<-node.results).GetFail()
	stop()
	equal(t, fail.ErrorMessage+string(fail.Details), "panic: boom")
	equal(t, strings.Contains(log.String(), "session_test.go"), true)
}

func TestLogLinesCarryTheTaskOnce(t *testing.T) {
	var log strings.Builder
	logger := slog.New(LogHandler(slog.NewTextHandler(&log, nil))).With("app", "shop")
	task := &Task{Workflow: "w", ExecutionID: "e", Run: 2, StepID: "s", Name: "n", Attempt: 3, logger: logger}
	must(RunTask(t.Context(), func(ctx context.Context, _ any) (any, error) {
		Logger(ctx).Info("a")
		Logger(ctx).InfoContext(ctx, "a")
		logger.InfoContext(ctx, "a")
		logger.Info("b")
		return nil, nil
	}, nil, task))
	equal(t, strings.Count(log.String(), "msg=a app=shop workflow=w execution=e run=2 step=s task=n attempt=3\n"), 3)
	equal(t, strings.HasSuffix(log.String(), "msg=b app=shop\n"), true)
}
