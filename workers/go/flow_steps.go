package orbit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"orbit-sdk/orbit/internal/replay"
)

const (
	maxExcerptBytes = 100
	// maxParentIDBytes keeps the ids in a chain of starts within their limit.
	maxParentIDBytes = 100
)

// Step returns an inline step: body runs in this worker as a [Handler], with its slots and interceptors, and its
// result is recorded. Input and output pass through JSON. A body can run more than once, so make it idempotent.
func Step[In, Out any](f *Flow, name string, body Handler[In, Out], input In, options ...Option) *Future[Out] {
	return newFuture[Out](f, name, replay.Inline, options, func(s *settings) error {
		if body == nil {
			return errors.New("its body is nil")
		}
		if s.executionID != "" {
			return errors.New("orbit.ExecutionID applies only to orbit.Launch")
		}
		if err := s.setBody(f, body.inline(f.function), input); err != nil {
			return err
		}
		if f.function.code.HasSignals {
			s.Closure = replay.BodyClosure(body, s.Body.Input)
		}
		// The body would fail with INVALID_INPUT, and this bug would then compensate the whole function.
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](decode(s.Body.Input, new(In))); ok {
			return fmt.Errorf("its input does not fit its type: %w", mismatch)
		}
		return nil
	})
}

// inline only warns of unexported data in the output, because the step has had its effect by then.
func (h Handler[In, Out]) inline(fn *function) rawHandler {
	return func(ctx context.Context, data []byte) ([]byte, error) {
		var output Out
		data, err := Handler[In, Out](func(ctx context.Context, input In) (_ Out, err error) {
			output, err = h(ctx, input)
			return output, err
		}).raw(ctx, data)
		if err != nil || TaskFrom(ctx).deferral.requested.Load() {
			return data, err
		}
		loss := lossCheck{hasFieldCheck: true}.check(output)
		if loss != nil && fn.isFirstWarning(reflect.TypeOf(output)) {
			Logger(ctx).Warn("orbit: the function does not get the whole result of a step", "error", loss)
		}
		return data, nil
	}
}

func (s *settings) setBody(f *Flow, body rawHandler, input any) error {
	if err := s.setInput(input); err != nil {
		return err
	}
	s.Body = &replay.Body{Handler: body.withFinalErrors(s.retry.NonRetryableErrors), Input: s.Payload}
	// Only a compensation and a mock need the input outside this process.
	if s.Spec.Compensate == nil && !f.replay.IsTest() {
		s.Payload = nil
	}
	return nil
}

func (s *settings) setInput(input any) (err error) {
	s.inputType = reflect.TypeOf(input)
	if s.Payload, err = encodeValue(input); err != nil {
		return fmt.Errorf("its input is not JSON: %w", err)
	}
	s.FormerDigest = replay.FormerDigest(s.Payload)
	if s.Spec.Digest = replay.Digest(s.Payload); s.Spec.Digest != "" && s.Spec.Kind == replay.Inline {
		s.Spec.Excerpt = strings.ToValidUTF8(string(s.Payload[:min(len(s.Payload), maxExcerptBytes)]), "")
		if len(s.Payload) > maxExcerptBytes {
			s.Spec.Excerpt += "…"
		}
	}
	return nil
}

// withFinalErrors keeps the code and the outcome that such an error would have had.
func (h rawHandler) withFinalErrors(final []error) rawHandler {
	if len(final) == 0 {
		return h
	}
	return func(ctx context.Context, input []byte) ([]byte, error) {
		output, err := h(ctx, input)
		if err != nil && slices.ContainsFunc(final, func(target error) bool { return errors.Is(err, target) }) {
			return nil, toFailure(ctx, err).Final()
		}
		return output, err
	}
}

// Invoke returns a step that runs a task on any worker, or a workflow as a child. The target must be in [Uses].
func Invoke[In, Out any](f *Flow, name string, target Target[In, Out], input In, options ...Option) *Future[Out] {
	d := target.declaration
	return newFuture[Out](f, name, cmp.Or(d, &declaration{kind: replay.Task}).kind, options, func(s *settings) error {
		if err := f.function.require(d); err != nil {
			return err
		}
		s.Spec.Target = d.name
		return s.setInput(input)
	})
}

// Launch returns a step that starts an independent execution, which outlives this one. Its result is the id.
//
// It is an inline step that calls the API, so the worker's credentials must allow the start. The id is that of
// [ExecutionID], or else derives from this execution and the step.
func Launch[In, Out any](f *Flow, name string, target Target[In, Out], input In, options ...Option) *Future[string] {
	var idOf func(step string) string
	future := newFuture[string](f, name, replay.Inline, options, func(s *settings) error {
		d, r := target.declaration, f.replay
		if d == nil || d.kind != replay.Workflow {
			return errors.New("only a workflow or a function can be launched")
		}
		data, err := encodeValue(input)
		if err != nil {
			return fmt.Errorf("its input is not JSON: %w", err)
		}
		if s.Spec.Retry == nil {
			s.Spec.Retry = []byte(launchRetry)
		}
		id := s.executionID
		idOf = func(step string) string {
			hash := replay.Hash(fmt.Sprint(r.Seed, " ", f.Run(), " ", step))[:16]
			return cmp.Or(id, truncate(r.ExecutionID, maxParentIDBytes)+"-"+replay.NameOf(step)+"-"+hash)
		}
		body := func(ctx context.Context, _ []byte) ([]byte, error) {
			return launch(ctx, d, idOf(TaskFrom(ctx).StepID), data, id != "")
		}
		return s.setBody(f, body, map[string]any{"workflow": d.name, "id": optional(id), "input": input})
	})
	future.convert = func(result *replay.Result) (string, error) {
		return cmp.Or(future.decode(result.Payload), idOf(result.Step)), nil // The mock of a test may return null.
	}
	return future
}
