package main

import (
	"context"
	"log/slog"
	"os"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

const (
	steps = 3
	queue = "bench"
	// The default of two pollers would leave tasks waiting under load.
	pollers = 16
	// Long enough that a saturated server repeats no task.
	taskTimeout = time.Minute
)

// temporal starts a worker, which runs until the process exits. It shares the callers' client, which lets the server
// return the first workflow task in its response to the start.
func temporal(address, name string) (executor, error) {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	connection, err := client.Dial(client.Options{HostPort: address, Logger: log.NewStructuredLogger(logger)})
	if err != nil {
		return nil, err
	}
	runner := worker.New(connection, queue, worker.Options{
		MaxConcurrentWorkflowTaskPollers: pollers,
		MaxConcurrentActivityTaskPollers: pollers,
	})
	runner.RegisterWorkflow(RemoteSteps)
	runner.RegisterWorkflow(LocalSteps)
	runner.RegisterActivity(Echo)
	return func(ctx context.Context, id string, input payload) (result payload, err error) {
		options := client.StartWorkflowOptions{
			ID: id, TaskQueue: queue, WorkflowTaskTimeout: taskTimeout, EnableEagerStart: true,
		}
		run, err := connection.ExecuteWorkflow(ctx, options, name, input)
		if err == nil {
			err = run.Get(ctx, &result)
		}
		return result, err
	}, runner.Start()
}

// RemoteSteps runs activities, which the server dispatches as Orbit dispatches tasks.
func RemoteSteps(ctx workflow.Context, input payload) (payload, error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{StartToCloseTimeout: taskTimeout})
	return chain(ctx, workflow.ExecuteActivity, input)
}

// LocalSteps runs local activities, whose results are stored together when the workflow task ends.
func LocalSteps(ctx workflow.Context, input payload) (payload, error) {
	ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{StartToCloseTimeout: taskTimeout})
	return chain(ctx, workflow.ExecuteLocalActivity, input)
}

type stepRunner func(ctx workflow.Context, activity any, arguments ...any) workflow.Future

func chain(ctx workflow.Context, run stepRunner, value payload) (payload, error) {
	for range steps {
		if err := run(ctx, Echo, value).Get(ctx, &value); err != nil {
			return value, err
		}
	}
	return value, nil
}

// Echo returns its input.
func Echo(_ context.Context, input payload) (payload, error) {
	return input, nil
}
