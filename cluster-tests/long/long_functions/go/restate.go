package main

import (
	"context"
	"log/slog"
	"os"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

func runThree(ctx restate.WorkflowContext, value payload) (_ payload, err error) {
	for step := 0; step < 3 && err == nil; step++ {
		value, err = restate.Run(ctx, func(restate.RunContext) (payload, error) { return value, nil })
	}
	return value, err
}

func serveRestate(listen string) error {
	// By default, the SDK logs every invocation.
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
	probe := func(_ restate.Context, input any) (any, error) { return input, nil }
	return server.NewRestate().
		Bind(restate.NewWorkflow("three").Handler("run", restate.NewWorkflowHandler(runThree))).
		Bind(restate.NewService("Task").Handler("echo", restate.NewServiceHandler(probe))).
		Start(context.Background(), listen)
}
