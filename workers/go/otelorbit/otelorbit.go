// Package otelorbit creates OpenTelemetry spans for handlers and client calls.
//
//	worker.Use(otelorbit.TaskInterceptor(nil))
//	client.Use(otelorbit.CallInterceptor(nil))
//
// Spans carry error codes, but no payloads or messages. Only programs that import this package link OpenTelemetry.
package otelorbit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"orbit-sdk/orbit"
)

// Orbit uses W3C trace context, whichever propagator the application has configured.
var w3c propagation.TraceContext

func newTracer(provider trace.TracerProvider) trace.Tracer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	return provider.Tracer("orbit-sdk", trace.WithInstrumentationVersion(orbit.Version))
}

// TaskInterceptor puts each attempt into its execution's trace. A nil provider means the global one.
func TaskInterceptor(provider trace.TracerProvider) orbit.TaskInterceptor {
	tracer := newTracer(provider)
	return func(ctx context.Context, input json.RawMessage, next orbit.TaskFunc) (json.RawMessage, error) {
		task := orbit.TaskFrom(ctx)
		// A span in the context of Worker.Run is not the task's parent.
		ctx = trace.ContextWithSpanContext(ctx, trace.SpanContext{})
		ctx = w3c.Extract(ctx, propagation.MapCarrier{"traceparent": task.Traceparent})
		ctx, span := tracer.Start(ctx, "task "+task.Name, trace.WithSpanKind(trace.SpanKindConsumer),
			trace.WithAttributes(
				attribute.String("orbit.workflow.name", task.Workflow),
				attribute.String("orbit.execution.id", task.ExecutionID),
				attribute.Int("orbit.execution.run", task.Run),
				attribute.String("orbit.step.key", task.StepID),
				attribute.String("orbit.task.name", task.Name),
				attribute.Int("orbit.attempt", task.Attempt),
			))
		var err error = orbit.Fail("UNHANDLED_ERROR", nil) // This remains after runtime.Goexit.
		defer func() { end(span, err) }()
		output, err := next(ctx, input)
		return output, err
	}
}

// CallInterceptor creates a span for each request, and sends it as the traceparent unless the caller gave one.
// A nil provider means the global one.
func CallInterceptor(provider trace.TracerProvider) orbit.CallInterceptor {
	tracer := newTracer(provider)
	return func(ctx context.Context, call *orbit.Call, next orbit.CallFunc) (err error) {
		var attributes []attribute.KeyValue
		if r, ok := call.Request.(interface{ GetExecutionId() string }); ok && r.GetExecutionId() != "" {
			attributes = append(attributes, attribute.String("orbit.execution.id", r.GetExecutionId()))
		}
		if r, ok := call.Request.(interface{ GetWorkflow() string }); ok && r.GetWorkflow() != "" {
			attributes = append(attributes, attribute.String("orbit.workflow.name", r.GetWorkflow()))
		}
		ctx, span := tracer.Start(ctx, call.Method,
			trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attributes...))
		defer func() { end(span, err) }()
		if len(call.Metadata.Get("traceparent")) == 0 {
			carrier := propagation.MapCarrier{}
			w3c.Inject(ctx, carrier)
			for key, value := range carrier {
				call.Metadata.Set(key, value)
			}
		}
		return next(ctx, call)
	}
}

func end(span trace.Span, err error) {
	if err != nil {
		span.SetStatus(codes.Error, "")
		span.SetAttributes(attribute.String("error.type", errorType(err)))
	}
	span.End()
}

func errorType(err error) string {
	if failure, ok := err.(*orbit.Failure); ok {
		return failure.Code
	}
	if request, ok := errors.AsType[*orbit.RequestError](err); ok && request.Code != "" {
		return request.Code
	}
	return fmt.Sprintf("%T", err)
}
