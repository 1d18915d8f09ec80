package otelorbit_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
	"orbit-sdk/orbit/otelorbit"
)

const workflow = `
name: one
version: 1.0.0
tasks: {test.run: {version: 1.0.0}}
steps: [{id: work, task: test.run, input: "${input}"}]`

func describe(span sdktrace.ReadOnlySpan) string {
	text := fmt.Sprint(span.Name(), " ", span.SpanKind(), " ", span.Status(), " ", len(span.Events()))
	for _, attribute := range span.Attributes() {
		text += fmt.Sprintf(" %s=%v", attribute.Key, attribute.Value.AsInterface())
	}
	return text
}

func TestSpansJoinTheExecutionsTrace(t *testing.T) {
	if os.Getenv("ORBIT_BIN") == "" {
		t.Skip("set ORBIT_BIN to the absolute path of the orbit binary")
	}
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	node := orbittest.StartNode(t, orbittest.Options{})
	if err := node.Client.Deploy(t.Context(), workflow); err != nil {
		t.Fatal(err)
	}
	node.Client.Use(otelorbit.CallInterceptor(provider))
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
	worker.Use(otelorbit.TaskInterceptor(provider))
	orbit.Handle(worker, "test.run", "1.0.0", func(ctx context.Context, _ any) (any, error) {
		_ = node.Client.Execution("none").Pause(ctx)
		return nil, fmt.Errorf("bank: %w", orbit.Fail("REFUSED", errors.New("secret")).Final())
	})
	node.RunWorker(t, worker)

	execution, err := node.Client.Start(t.Context(), "one", nil, orbit.StartOptions{ID: "e"})
	if err != nil {
		t.Fatal(err)
	}
	if err := execution.Result(t.Context(), nil); err == nil {
		t.Fatal("the execution completed")
	}
	var got []string
	spans := recorder.Started()
	for _, span := range spans {
		if span.SpanContext().TraceID() == spans[0].SpanContext().TraceID() {
			got = append(got, describe(span))
		}
	}
	want := []string{
		"orbit.api.v1.OrbitService/StartExecution client {Unset } 0 orbit.execution.id=e orbit.workflow.name=one",
		"task test.run consumer {Error } 0 orbit.workflow.name=one orbit.execution.id=e orbit.execution.run=1 " +
			"orbit.step.key=work orbit.task.name=test.run orbit.attempt=1 error.type=REFUSED",
		"orbit.api.v1.OrbitService/PauseExecution client {Error } 0 orbit.execution.id=none error.type=NOT_FOUND",
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got spans\n%s", strings.Join(got, "\n"))
	}
}

func TestTheCoreDoesNotImportOpenTelemetry(t *testing.T) {
	packages, err := exec.Command("go", "list", "-deps", "..", "../api", "../orbittest").Output()
	if err != nil || strings.Contains(string(packages), "opentelemetry") {
		t.Fatalf("got %v, with these packages:\n%s", err, packages)
	}
}
