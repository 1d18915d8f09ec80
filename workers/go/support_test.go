package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"orbit-sdk/orbit/internal/devnode"
)

const workflows = `
name: one
version: 1.0.0
tasks: {test.run: {version: 1.0.0}}
steps: [{id: work, task: test.run, input: "${input}", retry: {max_attempts: 2, initial_delay: 10ms}}]
result: "${steps.work.output}"
---
name: waiting
version: 1.0.0
signals: {paid: {}}
queries: {given: input.n}
steps: [{id: paid, await: {signal: paid}}]
result: "${steps.paid.output}"`

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want one with %q", err, text)
	}
}

func as[E error](t *testing.T, err error) (target E) {
	t.Helper()
	if !errors.As(err, &target) {
		t.Fatalf("got error %v, want a %T", err, target)
	}
	return target
}

func command(t *testing.T, dir, name string, arguments ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, arguments...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	return cmd
}

func orbitBinary(t *testing.T) string {
	path := os.Getenv("ORBIT_BIN")
	if path == "" {
		t.Skip("set ORBIT_BIN to the absolute path of the orbit binary")
	}
	return path
}

// startNode runs a node in dir until the test ends, and returns its gRPC address.
func startNode(t *testing.T, dir string, flags ...string) string {
	node, err := devnode.Start(orbitBinary(t), dir, flags)
	check(t, err)
	t.Cleanup(func() { check(t, node.Close()) })
	return node.GRPC
}

// connect returns a client that has deployed the test workflows.
func connect(t *testing.T, addresses string, credentials Credentials) *Client {
	client := must(NewClient(addresses, ClientOptions{Credentials: credentials, RetryFor: 2 * time.Minute}))
	t.Cleanup(func() { client.Close() })
	check(t, client.Deploy(t.Context(), workflows))
	return client
}

func start(t *testing.T, client *Client, workflow string, input any, options StartOptions) *Execution {
	t.Helper()
	execution, err := client.Start(t.Context(), workflow, input, options)
	check(t, err)
	return execution
}

func output(t *testing.T, execution *Execution) string {
	t.Helper()
	var data json.RawMessage
	check(t, execution.Result(t.Context(), &data))
	return string(data)
}

func echo(_ context.Context, input any) (any, error) { return input, nil }

func testWorker(address string, options WorkerOptions, handler Handler[any, any]) *Worker {
	worker := NewWorker(address, options)
	Handle(worker, "test.run", "1.0.0", handler)
	return worker
}

// serve runs a worker until stop is called.
func serve(t *testing.T, worker *Worker) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- worker.Run(ctx) }()
	return func() { cancel(); check(t, <-done) }
}
