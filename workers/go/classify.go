package orbit

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
)

const (
	maxStackBytes      = 8 << 10
	maxCauses          = 8
	maxCauseCharacters = 1000
	// maxErrors bounds the walk of an error tree, which may have cycles.
	maxErrors = 10_000
)

// Recover returns a function that calls f and returns a panic as an error. Go ends the process if any goroutine
// panics, and a worker can only guard the handler's own. Use Recover for those that a handler starts:
//
//	group.Go(orbit.Recover(func() error { return resize(ctx, image) }))
//
// If the handler returns that error, the task fails as if the handler itself had panicked.
func Recover(f func() error) func() error {
	return func() (err error) {
		defer func() {
			if value := recover(); value != nil {
				err = &panicError{value, string(debug.Stack())}
			}
		}()
		return f()
	}
}

type panicError struct {
	value any
	stack string
}

// Error gives only the type of a composite value, which may hold credentials.
func (p *panicError) Error() string {
	if err, ok := p.value.(error); ok {
		return "panic: " + withCauses(err)
	}
	switch v := reflect.ValueOf(p.value); {
	case v.Kind() == reflect.String, v.Kind() == reflect.Bool, v.CanInt(), v.CanUint(), v.CanFloat():
		return fmt.Sprint("panic: ", p.value)
	default:
		return fmt.Sprintf("panic: a value of type %T", p.value)
	}
}

// toFailure classifies a handler's error. The details of the result are nil or a json.RawMessage.
func toFailure(ctx context.Context, err error) (failure *Failure) {
	if err == nil {
		return nil
	}
	defer func() {
		if recover() != nil {
			message := fmt.Sprintf("panic while reading an error of type %T", err)
			failure = &Failure{Code: "UNHANDLED_ERROR", Message: message, OutcomeUnknown: true}
		}
	}()
	var tree errorTree
	tree.walk(err)
	switch {
	case len(tree.failures) > 0:
		return withEncodedDetails(tree.declared())
	case tree.panicked == nil && ctx.Err() != nil:
		return Fail("STOPPED", err).Unknown()
	}
	failure = &Failure{Code: "UNHANDLED_ERROR", Message: withCauses(err), OutcomeUnknown: true, cause: err}
	if task := TaskFrom(ctx); tree.panicked != nil {
		failure.stack = truncate(tree.panicked.stack, maxStackBytes) // Go prints the innermost frame first.
		if task == nil || !task.noStackTraces {
			failure.Details = map[string]string{"stack": failure.stack}
		}
	}
	return withEncodedDetails(*failure)
}

func withEncodedDetails(failure Failure) *Failure {
	if failure.Details == nil {
		return &failure
	}
	if details, err := encode(failure.Details); err == nil {
		failure.Details = json.RawMessage(details)
	} else {
		failure.Details = nil
		failure.Message += fmt.Sprintf(" (details dropped: %v)", err)
	}
	return &failure
}

// errorTree holds the leaves of a tree of wrapped and joined errors. A failure is a leaf.
type errorTree struct {
	failures []*Failure
	panicked *panicError
	others   bool // A leaf is not a failure.
	visited  int
}

func (t *errorTree) walk(err error) {
	if t.visited++; t.visited > maxErrors {
		t.others = true
		return
	}
	var failure *Failure
	switch e := err.(type) {
	case interface{ failure() *Failure }:
		failure = e.failure()
	case interface{ Unwrap() []error }: // Its As method would find only the first member.
	case interface{ As(any) bool }:
		e.As(&failure)
	case *panicError:
		if t.panicked == nil {
			t.panicked = e
		}
	}
	if failure != nil {
		t.failures = append(t.failures, failure)
		return
	}
	causes := unwrap(err)
	t.others = t.others || len(causes) == 0
	for _, cause := range causes {
		t.walk(cause)
	}
}

// declared returns the first final failure, or else the first. Any other leaf may have had its side effect.
func (t *errorTree) declared() Failure {
	chosen := *t.failures[max(0, slices.IndexFunc(t.failures, func(f *Failure) bool { return f.NonRetryable }))]
	unknown := slices.ContainsFunc(t.failures, func(f *Failure) bool { return f.OutcomeUnknown })
	chosen.OutcomeUnknown = unknown || t.others
	for _, failure := range t.failures {
		chosen.retryAfter = max(chosen.retryAfter, failure.retryAfter)
	}
	return chosen
}

func unwrap(err error) (causes []error) {
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		causes = []error{e.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = slices.Clone(e.Unwrap())
	}
	return slices.DeleteFunc(causes, func(cause error) bool { return cause == nil })
}

// withCauses adds the causes that an error's own text leaves out. By convention, it includes them.
func withCauses(err error) string {
	message, pending := errorText(err), unwrap(err)
	for added, visited := 0, 0; len(pending) > 0 && added < maxCauses && visited < 100; visited++ {
		cause := pending[0]
		pending = append(unwrap(cause), pending[1:]...)
		if text := errorText(cause); !strings.Contains(message, text) {
			message += fmt.Sprintf("; caused by %.*s", maxCauseCharacters, fmt.Sprintf("%T: %s", cause, text))
			added++
		}
	}
	return message
}

func errorText(err error) (text string) {
	defer func() {
		if recover() != nil {
			text = fmt.Sprintf("panic while reading an error of type %T", err)
		}
	}()
	return err.Error()
}
