package main

import (
	"context"
	"fmt"
	"time"

	"orbit-sdk/orbit"
)

const iterations = 3

var (
	echoTask  = orbit.TaskRef[any, any]("echo", "1.0.0")
	ping      = orbit.SignalRef[any]("ping")
	keyedPing = orbit.KeyedSignalRef[any]("keyed_ping")
)

type instruction struct {
	Kind, Name, Late string
	Input            any
	Key              *string
	CorrelationKey   *string `json:"correlation_key"`
	TimeoutMs        int64   `json:"timeout_ms"`
	Ms               int64
	Step             *instruction
	Steps            []instruction
	Branches         [][]instruction
}

type program struct {
	Steps []instruction
	Log   string
}

// interpreter is the durable function that docs/conformance.md describes.
type interpreter struct{ log string }

func registerFunction(worker *orbit.Worker) {
	interpret := func(f *orbit.Flow, p program) (any, error) { return interpreter{p.Log}.block("", p.Steps)(f) }
	orbit.Function(worker, "interpret", "1.1.0", interpret,
		orbit.Uses(echoTask, ping, keyedPing), orbit.AlsoServes("1.0.0"))
}

// block returns code that logs the line, if there is one, and runs the instructions.
func (in interpreter) block(line string, steps []instruction) func(*orbit.Flow) (any, error) {
	return func(f *orbit.Flow) (any, error) {
		if line != "" {
			if err := (waitInput{Log: in.log}).record(line); err != nil {
				return nil, err
			}
		}
		results := []any{}
		for _, step := range steps {
			result, err := in.run(f, step)
			if err != nil {
				return nil, err
			}
			results = append(results, result)
		}
		return results, nil
	}
}

func (in interpreter) run(f *orbit.Flow, step instruction) (any, error) {
	switch step.Kind {
	case "repeat":
		return orbit.Repeat(f, step.Name, 0, func(f *orbit.Flow, state, _ int) (int, bool, error) {
			_, err := in.block(fmt.Sprint(step.Name, " ", state), step.Steps)(f)
			return state + 1, state+1 == iterations, err
		}).Get()
	case "all":
		var branches []*orbit.Future[any]
		for _, steps := range step.Branches {
			branches = append(branches, orbit.Go(f, in.block("", steps)))
		}
		return orbit.All(f, branches...)
	case "reply":
		message, err := orbit.Receive(f, step.Name, ping).Get()
		message.Reply(message.Payload)
		return message.Payload, err
	case "race":
		return in.race(f, step)
	case "cancel", "timeout":
		return in.cancel(f, step)
	case "fail":
		return nil, orbit.Fail(step.Name, nil)
	case "throw":
		panic(step.Name)
	}
	return in.request(f, step).Get()
}

func (in interpreter) request(f *orbit.Flow, step instruction) *orbit.Future[any] {
	var options []orbit.Option
	if step.Key != nil {
		options = append(options, orbit.Key(*step.Key))
	}
	if step.TimeoutMs > 0 {
		options = append(options, orbit.Timeout(time.Duration(step.TimeoutMs)*time.Millisecond))
	}
	options = append(options, map[string]orbit.Option{"run": orbit.LateRun(), "skip": orbit.LateSkip()}[step.Late])
	switch {
	case step.Kind == "task":
		return orbit.Invoke(f, step.Name, echoTask, step.Input, options...)
	case step.Kind == "inline":
		body := func(_ context.Context, input any) (any, error) {
			return input, waitInput{Log: in.log}.record(step.Name)
		}
		return orbit.Step(f, step.Name, body, step.Input, options...)
	case step.Kind == "scope":
		return orbit.Scope(f, step.Name, in.block(step.Name, step.Steps))
	case step.CorrelationKey != nil:
		return orbit.Wait(f, step.Name, keyedPing, append(options, orbit.CorrelationKey(*step.CorrelationKey))...)
	}
	return orbit.Wait(f, step.Name, ping, options...)
}

func (in interpreter) race(f *orbit.Flow, step instruction) (any, error) {
	var branches []orbit.RaceArgument
	names := map[orbit.AnyFuture]string{}
	for _, scope := range step.Steps {
		branch := in.request(f, scope)
		branches, names[branch] = append(branches, branch), scope.Name
	}
	winner, err := orbit.Race(f, step.Name, branches...).Get()
	if err != nil {
		return nil, err
	}
	value, err := winner.(*orbit.Future[any]).Get()
	return map[string]any{"winner": names[winner], "value": value}, err
}

func (in interpreter) cancel(f *orbit.Flow, step instruction) (value any, err error) {
	cancelled := in.request(f, *step.Step).Start()
	if step.Kind == "timeout" {
		_, err = f.Sleep("timer", time.Duration(step.Ms)*time.Millisecond).Get()
	} else {
		_, err = in.block("", step.Steps)(f)
	}
	if err != nil {
		return nil, err
	}
	cancelled.Cancel()
	if value, err = cancelled.Get(); orbit.ErrorCode(err) == "STEP_CANCELLED" {
		return "STEP_CANCELLED", nil
	}
	return value, err
}
