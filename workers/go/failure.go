package orbit

import (
	"log/slog"
	"time"
)

// Failure is a task error with a code that the workflow can branch on.
//
// A handler may return it wrapped, joined with other errors, or embedded in its own error type. In a chain, the
// outermost failure is reported. Of joined errors, the first final failure is reported, or else the first failure.
// Its outcome is unknown if that of another is, or if one of the errors is not a failure.
// It has the longest retry delay of them all.
type Failure struct {
	// Code must match [A-Z][A-Z0-9_]* and must not be reserved by Orbit.
	Code    string
	Message string
	// NonRetryable means that another attempt cannot succeed.
	NonRetryable bool
	// OutcomeUnknown means that the side effect may have happened, so Orbit compensates the step.
	OutcomeUnknown bool
	// Details is sent as JSON.
	Details any

	retryAfter time.Duration // unexported, so that it cannot collide in a type that embeds Failure

	cause  error
	stack  string     // of a panic, for the log
	origin *StepError // set if a step of a function has failed with it
}

// Fail returns a retryable failure that had no side effect. The message comes from cause, which may be nil.
func Fail(code string, cause error) *Failure {
	failure := &Failure{Code: code, cause: cause}
	if cause != nil {
		failure.Message = cause.Error()
	}
	return failure
}

// Final returns a copy with NonRetryable set.
func (f *Failure) Final() *Failure {
	changed := *f
	changed.NonRetryable = true
	return &changed
}

// Unknown returns a copy with OutcomeUnknown set.
func (f *Failure) Unknown() *Failure {
	changed := *f
	changed.OutcomeUnknown = true
	return &changed
}

// WithDetails returns a copy with Details set.
func (f *Failure) WithDetails(details any) *Failure {
	changed := *f
	changed.Details = details
	return &changed
}

// WithRetryAfter returns a copy that delays the next attempt by at least delay, which Orbit caps at one hour.
func (f *Failure) WithRetryAfter(delay time.Duration) *Failure {
	warnIfUnitless(slog.Default(), "WithRetryAfter", delay)
	changed := *f
	changed.retryAfter = delay
	return &changed
}

// RetryAfterOf returns the delay given to [Failure.WithRetryAfter], or 0.
func RetryAfterOf(f *Failure) time.Duration { return f.retryAfter }

func (f *Failure) Error() string {
	if f.Message == "" {
		return f.Code
	}
	return f.Code + ": " + f.Message
}

// Unwrap returns the cause given to [Fail].
func (f *Failure) Unwrap() error { return f.cause }

// failure is promoted to the types that embed a Failure.
func (f *Failure) failure() *Failure { return f }
