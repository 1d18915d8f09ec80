package functiontest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"orbit-sdk/orbit"
)

func TestAFailureCompensatesInReverseAndKeepsItsDetails(t *testing.T) {
	x := newFixture(t)
	refuse := func(context.Context, int) (int, error) { return 0, orbit.Fail("SOLD_OUT", nil).WithDetails(7).Final() }
	r := x.launch(func(f *flow, _ int) (int, error) {
		x.do(f, "hold", orbit.Compensate(x.undo)).Get()
		x.do(f, "pay", orbit.Compensate(x.undo)).Get()
		_, err := orbit.Step(f, "ship", refuse, 0).Get()
		failure, _ := errors.AsType[*orbit.Failure](err)
		orbit.Step(f, "note", x.effect, failure.Code).Get()
		return 0, fmt.Errorf("shipping: %w", err)
	})
	failure, _ := errors.AsType[*orbit.ExecutionError](r.Result(t.Context(), nil))
	equal(t, failure.Code+" "+string(failure.Details), "SOLD_OUT 7")
	x.wantEffects("hold pay SOLD_OUT undo-pay undo-hold")
}

func TestAlwaysCompensatesAfterASuccess(t *testing.T) {
	x := newFixture(t)
	x.launch(func(f *flow, _ int) (int, error) {
		x.do(f, "lock", orbit.Compensate(x.undo, orbit.Always())).Get()
		return x.do(f, "work").Get()
	}).wantResult(4)
	x.wantEffects("lock work undo-lock")
}

func TestRetriesOfStepsAndScopes(t *testing.T) {
	x, errFinal := newFixture(t), errors.New("final")
	var attempts atomic.Int32
	flaky := func(_ context.Context, until int32) (int, error) {
		if attempts.Add(1) < until {
			return 0, orbit.Fail("BUSY", nil)
		}
		return 0, nil
	}
	final := func(ctx context.Context, text string) (int, error) { x.effect(ctx, text); return 0, errFinal }
	policy := orbit.RetryPolicy{MaxAttempts: 5, InitialDelay: time.Millisecond}
	x.launch(func(f *flow, _ int) (int, error) {
		_, err := orbit.Step(f, "flaky", flaky, 4, orbit.Retry(policy), orbit.Timeout(time.Minute)).Get()
		if err != nil {
			return 0, err
		}
		withErrors := policy
		withErrors.NonRetryableErrors = []error{errFinal}
		orbit.Step(f, "final", final, "once", orbit.Retry(withErrors)).Get()
		return orbit.Scope(f, "book", func(f *flow) (int, error) {
			x.do(f, "hold", orbit.Compensate(x.undo)).Get()
			return orbit.Step(f, "confirm", flaky, 6, orbit.Retry(orbit.RetryPolicy{MaxAttempts: 1})).Get()
		}, orbit.Retry(policy)).Get()
	}).wantResult(0)
	x.wantEffects("once hold undo-hold hold")
}

func TestChildrenLaunchesAndSentSignals(t *testing.T) {
	x := newFixture(t)
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
	child := orbit.Function(worker, x.name+"-child", "1.0.0", func(f *flow, n int) (int, error) {
		if n > 0 {
			return 2 * n, nil
		}
		return orbit.Wait(f, "wait", note).Get()
	}, orbit.Uses(note))
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (int, error) {
		id, _ := orbit.Launch(f, "independent", child, 0).Get()
		f.Publish("launched", id)
		if _, err := orbit.Send(f, "tell", note, id, 9).Get(); err != nil {
			return 0, err
		}
		return orbit.Invoke(f, "double", child, n).Get()
	}, orbit.Uses(child, orbit.Sends(note))))
	r := x.start(21)
	r.wantResult(42)
	var id string
	check(t, r.Query(t.Context(), "launched", &id))
	contains(t, id, r.ID+"-independent-")
	run{t, node.Client.Execution(id)}.wantResult(9)
}

func TestALaunchWithAnUnknownOutcomeAcceptsOnlyItsOwnExecution(t *testing.T) {
	x := newFixture(t)
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger()})
	worker.Use(func(ctx context.Context, input json.RawMessage, next orbit.TaskFunc) (json.RawMessage, error) {
		output, err := next(ctx, input)
		if task := orbit.TaskFrom(ctx); task.Attempt == 1 && strings.Contains(task.StepID, ".start@") {
			return nil, errors.New("connection lost")
		}
		return output, err
	})
	child := orbit.Function(worker, x.name+"-child", "1.0.0", func(_ *flow, n int) (int, error) { return n, nil })
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (int, error) {
		id, retry := orbit.ExecutionID(x.name+"-child"), orbit.Retry(orbit.RetryPolicy{InitialDelay: time.Millisecond})
		if _, err := orbit.Launch(f, "start", child, 0, id, retry).Get(); err != nil {
			return 0, err
		}
		f.Sleep("age", 300*time.Millisecond).Get()
		_, err := orbit.Launch(f, "start", child, 0, id, retry).Get()
		return n * strings.Count(fmt.Sprint(err), "exists already"), nil
	}, orbit.Uses(child)))
	x.start(21).wantResult(21)
}

func TestALaunchOutlastsRefusalsOfTheCluster(t *testing.T) {
	x := newFixture(t)
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger()})
	worker.Use(func(ctx context.Context, input json.RawMessage, next orbit.TaskFunc) (json.RawMessage, error) {
		if task := orbit.TaskFrom(ctx); task.Attempt <= 3 && strings.Contains(task.StepID, ".start@") {
			return nil, orbit.Fail("OVERLOADED", errors.New("the disk is full"))
		}
		return next(ctx, input)
	})
	child := orbit.Function(worker, x.name+"-child", "1.0.0", func(_ *flow, n int) (int, error) { return n, nil })
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (int, error) {
		_, err := orbit.Launch(f, "start", child, n, orbit.ExecutionID(x.name+"-child")).Get()
		return n, err
	}, orbit.Uses(child)))
	x.start(21).wantResult(21)
	run{t, node.Client.Execution(x.name + "-child")}.wantResult(21)
}

func TestAnExecutionThatIsLaunchedAgainHasTheSameKeys(t *testing.T) {
	x := newFixture(t)
	started := node.Client.Execution(x.name + "-child")
	var first, second string
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger()})
	worker.Use(func(ctx context.Context, input json.RawMessage, next orbit.TaskFunc) (json.RawMessage, error) {
		output, err := next(ctx, input)
		if task := orbit.TaskFrom(ctx); task.Attempt == 1 && strings.Contains(task.StepID, ".start@") {
			return nil, errors.Join(started.Result(ctx, &first), started.Delete(ctx), errors.New("connection lost"))
		}
		return output, err
	})
	key := func(ctx context.Context, _ int) (string, error) { return orbit.TaskFrom(ctx).IdempotencyKey, nil }
	child := orbit.Function(worker, started.ID, "1.0.0", func(f *flow, n int) (string, error) {
		return orbit.Step(f, "charge", key, n).Get()
	})
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (int, error) {
		retry := orbit.Retry(orbit.RetryPolicy{InitialDelay: time.Millisecond})
		_, err := orbit.Launch(f, "start", child, n, orbit.ExecutionID(started.ID), retry).Get()
		return n, err
	}, orbit.Uses(child)))
	x.start(1).wantResult(1)
	check(t, started.Result(t.Context(), &second))
	equal(t, second, first)
}

// It replaces the default logger, so it must not be parallel.
func TestARedriveLogsTheWarningsOfTheNode(t *testing.T) {
	x := newFixture(t)
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(x.logger())
	steps := "[{id: a, sleep: 1h}, {id: b, await: {signal: go, timeout: 1ms}}]"
	check(t, node.Client.Deploy(t.Context(), "name: "+x.name+"\nversion: 1.0.0\nsignals: {go: {}}\nsteps: "+steps))
	r := x.start(nil)
	r.await("WorkflowFailed", "")
	check(t, r.Redrive(t.Context(), orbit.RedriveOptions{Steps: []string{"b"}}))
	contains(t, x.logged(), "also run again: `a`")
}

func TestARedriveDoesNotAcceptAnOlderExecution(t *testing.T) {
	x := newFixture(t)
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger()})
	child := orbit.Function(worker, x.name+"-child", "1.0.0", func(_ *flow, n int) (int, error) { return n, nil })
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, _ int) (string, error) {
		id := orbit.ExecutionID(x.name + "-child")
		if _, err := orbit.Launch(f, "child", child, 0, id).Get(); err != nil {
			return "", err
		}
		return orbit.Launch(f, "child", child, 0, id).Get()
	}, orbit.Uses(child)))
	r := x.start(0)
	contains(t, fmt.Sprint(r.Result(t.Context(), nil)), "exists already")
	r.redrive()
	contains(t, fmt.Sprint(r.Result(t.Context(), nil)), "exists already")
}

func TestALaunchFailsIfItsIDBelongsToAnOlderExecution(t *testing.T) {
	x := newFixture(t)
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
	child := orbit.Function(worker, x.name+"-child", "1.0.0", func(_ *flow, n int) (int, error) { return n, nil })
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, n int) (int, error) {
		id := orbit.ExecutionID(x.name + "-child")
		if _, err := orbit.Launch(f, "child", child, 0, id).Get(); err != nil {
			return 0, err
		}
		if _, err := orbit.Launch(f, "child", child, 0, id).Get(); strings.Contains(fmt.Sprint(err), "exists already") {
			return n, nil
		}
		return 0, nil
	}, orbit.Uses(child)))
	x.start(21).wantResult(21)
}

func TestRepliesAndKeyedSignals(t *testing.T) {
	x, verdict := newFixture(t), orbit.KeyedSignalRef[int]("verdict")
	r := x.launch(func(f *flow, _ int) (int, error) {
		message, _ := orbit.Receive(f, "ask", note).Get()
		message.Reply(message.Payload + 1)
		return orbit.Wait(f, "check", verdict, orbit.CorrelationKey("k-1")).Get()
	}, orbit.Uses(verdict))
	var reply int
	check(t, r.SignalAndWait(t.Context(), "note", 4, &reply, orbit.ReplyOptions{}))
	equal(t, reply, 5)
	_, err := node.Client.SignalByKey(t.Context(), x.name, "verdict", "k-1", 8, orbit.SignalByKeyOptions{})
	check(t, err)
	r.wantResult(8)
}

func TestValuesAndLogsAreTheSameInAReplay(t *testing.T) {
	x := newFixture(t)
	code := func(f *flow, _ int) (int, error) {
		now := f.Now()
		f.SleepUntil("past", now.Add(-time.Hour)).Get()
		f.Logger().Info("before the wait")
		// A replay with other values would diverge at this step.
		orbit.Step(f, "use", x.effect, fmt.Sprint(now.UnixMilli(), f.UUID("id"), f.Random("die").Uint64())).Get()
		return orbit.Wait(f, "wait", proceed).Get()
	}
	first, second := x.launch(code), x.start(1)
	first.await("StepAdded", "wait")
	second.await("StepAdded", "wait")
	x.release(code)
	first.send("proceed", 1)
	first.wantResult(1)
	x.stop()
	equal(t, strings.Count(x.logged(), "before the wait"), 2)
	equal(t, len(x.effects), 2)
	equal(t, x.effects[0][13:] == x.effects[1][13:], false)
}

func TestOneSlotServesConcurrentStepsAndTasksInTurn(t *testing.T) {
	x := newFixture(t)
	x.slots = 1
	var running, most atomic.Int32
	body := func(ctx context.Context, n int) (int, error) {
		most.Store(max(most.Load(), running.Add(1)))
		defer running.Add(-1)
		_, err := node.Client.Count(ctx, orbit.Filter{}) // Another body would have time to start.
		return n, err
	}
	task := orbit.TaskRef[int, int](x.name+".task", "1.0.0")
	worker, function := x.build(func(f *flow, _ int) (total int, _ error) {
		var futures []*orbit.Future[int]
		for n := range 10 {
			futures = append(futures, orbit.Step(f, "inline", body, n), orbit.Invoke(f, "task", task, n))
		}
		values, err := orbit.All(f, futures...)
		for _, value := range values {
			total += value
		}
		return total, err
	}, orbit.Uses(task))
	orbit.Handle(worker, x.name+".task", "1.0.0", body)
	x.serve(worker, function)
	for _, r := range []run{x.start(1), x.start(1), x.start(1)} {
		r.wantResult(90)
	}
	equal(t, most.Load(), 1)
}

func TestSchemasAndAttributesComeFromTheDeclaration(t *testing.T) {
	type order struct {
		Customer string `json:"customer"`
		Note     string `json:"note,omitempty"`
	}
	type before struct{ ID int }
	type after struct {
		ID   int
		Rush bool `json:",omitempty"`
	}
	x := newFixture(t)
	declare := func(signal orbit.Dependency) (*orbit.Worker, orbit.Dependency) {
		worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
		return worker, orbit.Function(worker, x.name, "1.0.0", func(_ *flow, o order) (int, error) {
			return len(o.Customer), nil
		}, orbit.Uses(signal, orbit.HTTPTask()), orbit.Attribute("customer", "string", "input.customer"))
	}
	x.serve(declare(orbit.SignalRef[before]("changed")))
	x.serve(declare(orbit.SignalRef[after]("changed")))
	_, incompatible := declare(orbit.SignalRef[order]("changed"))
	contains(t, fmt.Sprint(node.Client.DeployFunction(t.Context(), incompatible)), "DEFINITION_CONFLICT")

	for _, input := range []string{`{}`, `{"customer": 1}`, `{"customer": "ann", "typo": 1}`} {
		_, err := node.Client.Start(t.Context(), x.name, json.RawMessage(input), orbit.StartOptions{})
		contains(t, fmt.Sprint(err), "INVALID_INPUT")
	}
	x.start(order{Customer: "ann"}).wantResult(3)
	page, err := node.Client.ListPage(t.Context(), orbit.Filter{Workflow: x.name}, orbit.PageOptions{})
	check(t, err)
	equal(t, string(page.Executions[0].Attributes), `{"customer":"ann"}`)
}
