package orbit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
)

func TestFailureClassification(t *testing.T) {
	refused := Fail("REFUSED", errors.New("no money"))
	returning := func(output any, err error) Handler[any, any] {
		return func(context.Context, any) (any, error) { return output, err }
	}
	for name, c := range map[string]struct {
		handler        Handler[any, any]
		text           string
		final, unknown bool
	}{
		"typed":       {returning(nil, refused), "REFUSED: no money", false, false},
		"wrapped":     {returning(nil, fmt.Errorf("bank: %w", refused.Final().Unknown())), "REFUSED", true, true},
		"bad details": {returning(nil, refused.WithDetails(math.NaN())), "no money (details dropped", false, false},
		"plain error": {returning(nil, errors.New("broken")), "UNHANDLED_ERROR: broken", false, true},
		"nil pointer": {returning(nil, (*Failure)(nil)), "UNHANDLED_ERROR: panic", false, true},
		"bad output":  {returning(math.Inf(1), nil), "INVALID_OUTPUT", true, true},
		"panic":       {func(context.Context, any) (any, error) { panic("boom") }, "panic: boom", false, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := RunTask(t.Context(), c.handler, nil, nil)
			wantError(t, err, c.text)
			equal(t, as[*Failure](t, err).NonRetryable, c.final)
			equal(t, as[*Failure](t, err).OutcomeUnknown, c.unknown)
		})
	}
}

func TestGoexitIsReported(t *testing.T) {
	failures := make(chan *Failure)
	handler := rawHandler(func(context.Context, []byte) ([]byte, error) { runtime.Goexit(); return nil, nil })
	go handler.invoke(t.Context(), &Task{}, nil, func(_ []byte, failure *Failure) { failures <- failure })
	wantError(t, <-failures, "UNHANDLED_ERROR")
}

func TestRunTask(t *testing.T) {
	type order struct {
		Cents int `json:"cents"`
	}
	handler := func(ctx context.Context, o order) (int, error) {
		task := TaskFrom(ctx)
		return o.Cents * task.Attempt, errors.Join(task.Heartbeat("<bank>"), task.Heartbeat(nil), ctx.Err())
	}
	ctx, cancel := context.WithCancel(t.Context())
	task := &Task{Attempt: 2}
	equal(t, must(RunTask(ctx, handler, order{5}, task)), 10)
	equal(t, string(task.Details()), `"<bank>"`)

	_, err := RunTask(ctx, handler, map[string]any{"cents": "five"}, nil)
	wantError(t, err, "INVALID_INPUT")
	wantError(t, err, "cents")

	cancel()
	_, err = RunTask(ctx, handler, order{5}, nil)
	wantError(t, err, "STOPPED")
}

func TestUnusableHeartbeatKeepsTheLastDetails(t *testing.T) {
	task := &Task{maxDetails: 10}
	check(t, task.Heartbeat(1))
	wantError(t, task.Heartbeat(strings.Repeat("x", 9)), "the limit is 10")
	wantError(t, task.Heartbeat(math.NaN()), "NaN")
	equal(t, string(task.Details()), "1")
}
