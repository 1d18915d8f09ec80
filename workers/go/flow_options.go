package orbit

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"orbit-sdk/orbit/internal/replay"
)

// Option configures a step. An option that does not apply to the step suspends the function. So does a second
// [Compensate], [Key], [Was], or one of [LateRun] and [LateSkip]. Of any other repeated option, the last counts.
type Option struct {
	name string
	// kinds is empty if the option applies to all steps.
	kinds []replay.Kind
	set   func(*settings)
}

// settings is a step while its options are applied.
type settings struct {
	*replay.Operation
	function    *function
	logger      *slog.Logger
	retry       RetryPolicy
	executionID string
	// inputType is nil for a step without an input.
	inputType    reflect.Type
	compensation *declaration
	// isCompensation marks the step that Compensate describes.
	isCompensation bool
	err            error
}

// maxDuration is the node's limit. Its refusal would have no line.
const maxDuration = 100 * 366 * 24 * time.Hour

var (
	handlerKinds = []replay.Kind{replay.Inline, replay.Task}
	effectKinds  = []replay.Kind{replay.Inline, replay.Task, replay.Workflow, replay.Signal}
)

func and(kinds []replay.Kind, further ...replay.Kind) []replay.Kind {
	return slices.Concat(kinds, further)
}

func (s *settings) apply(options []Option) error {
	for _, option := range options {
		if option.set == nil {
			continue
		}
		if len(option.kinds) > 0 && !slices.Contains(option.kinds, s.Spec.Kind) {
			return fmt.Errorf("orbit.%s does not apply to a step of the kind %s", option.name, s.Spec.Kind)
		}
		option.set(s)
	}
	return s.err
}

func (s *settings) refuse(message string) { s.err = cmp.Or(s.err, errors.New(message)) }

// refuseSecond guards an option whose loss would drop a refund, or change which recorded step is meant.
func (s *settings) refuseSecond(isSet bool, option string) {
	if isSet {
		s.refuse("a step takes only one " + option)
	}
}

// milliseconds rounds up. A computed duration, such as the time until a deadline, is negative once it is overdue.
func (s *settings) milliseconds(duration time.Duration) *int64 {
	if duration > maxDuration {
		s.refuse("a duration is at most 100 years")
	}
	if isUnitless(duration) {
		if source := replay.SourceLine(); s.function.isFirstWarning(source) {
			warnIfUnitless(s.logger, s.Name+" at "+source, duration)
		}
	}
	ms := max(0, duration.Milliseconds())
	if duration > 0 && duration%time.Millisecond > 0 {
		ms++
	}
	return &ms
}

// Key identifies one of several steps with the same name, if they can start in another order. It is shown as a label.
func Key[K ~string | ~int | ~int64 | ~uint64](key K) Option {
	text := reflect.ValueOf(key).String() // A String method could change, or give two keys the same text.
	if reflect.TypeFor[K]().Kind() != reflect.String {
		text = fmt.Sprintf("%d", any(key))
	}
	return Option{"Key", nil, func(s *settings) {
		s.refuseSecond(s.Key != nil, "orbit.Key")
		s.Key = &text
	}}
}

// LateRun declares a new step. An execution that has already passed it runs it when it resumes. Before that, the code
// must continue in a trial in which the step returns its zero value.
func LateRun() Option { return lateOption("LateRun", replay.LateRun) }

// LateSkip declares a new step. An execution that has already passed it gets its zero value instead.
func LateSkip() Option { return lateOption("LateSkip", replay.LateSkip) }

func lateOption(name string, late replay.Late) Option {
	return Option{name, nil, func(s *settings) {
		s.refuseSecond(s.Late != replay.NotLate, "of orbit.LateRun and orbit.LateSkip")
		s.Late = late
	}}
}

// Was gives the former name of a renamed step, or its own name if only its input has changed.
func Was(name string) Option {
	return Option{"Was", nil, func(s *settings) {
		s.refuseSecond(s.Was != "", "orbit.Was")
		s.Was = replay.StepID(name)
	}}
}

// Timeout limits each attempt of a [Step] or a task, or a [Wait]. Zero expires at once; for no limit, omit the option.
func Timeout(d time.Duration) Option {
	kinds := and(handlerKinds, replay.Await)
	return Option{"Timeout", kinds, func(s *settings) { s.Spec.TimeoutMs = s.milliseconds(d) }}
}

// QueueTimeout limits the time for which a [Step] or a task waits for a worker.
func QueueTimeout(d time.Duration) Option {
	return Option{"QueueTimeout", handlerKinds, func(s *settings) { s.Spec.QueueTimeoutMs = s.milliseconds(d) }}
}

// HeartbeatTimeout limits the time between two heartbeats of a [Step] or a task.
func HeartbeatTimeout(d time.Duration) Option {
	return Option{"HeartbeatTimeout", handlerKinds, func(s *settings) { s.Spec.HeartbeatTimeoutMs = s.milliseconds(d) }}
}

// Deadline limits an effect with all its attempts, a wait, or a block.
func Deadline(d time.Duration) Option {
	kinds := and(effectKinds, replay.Await, replay.Scope, replay.Race, replay.Repeat)
	return Option{"Deadline", kinds, func(s *settings) { s.Spec.DeadlineMs = s.milliseconds(d) }}
}

// Language selects the runtime of the worker that runs a task.
func Language(runtime string) Option {
	return Option{"Language", []replay.Kind{replay.Task}, func(s *settings) { s.Spec.Language = runtime }}
}

// SuspendOnFailure has a failed effect or wait suspended for an operator, instead of returning its error.
func SuspendOnFailure() Option {
	return Option{"SuspendOnFailure", and(effectKinds, replay.Await), func(s *settings) { s.Spec.Suspend = true }}
}

// CorrelationKey is the key by which a sender reaches a [Wait] for a [KeyedSignalRef].
func CorrelationKey(key string) Option {
	return Option{"CorrelationKey", []replay.Kind{replay.Await}, func(s *settings) { s.Spec.Key = &key }}
}

// ExecutionID is the id of the execution that [Launch] starts. If it is taken, the step fails with EXECUTION_EXISTS.
func ExecutionID(id string) Option {
	return Option{"ExecutionID", []replay.Kind{replay.Inline}, func(s *settings) { s.executionID = id }}
}

// Compensate reverses an effect or a [Scope] if its block fails or is cancelled. The target must be in [Uses], and
// its input is a [Compensation] with the types of the step. If those do not fit, the function is suspended before the
// step runs. The options are those of its own step, and [Always].
func Compensate[In, Out any](target Target[In, Out], options ...Option) Option {
	return Option{"Compensate", and(effectKinds, replay.Scope), func(s *settings) {
		s.refuseSecond(s.compensation != nil, "orbit.Compensate")
		d := target.declaration
		if err := s.function.require(d); err != nil {
			s.refuse(err.Error())
			return
		}
		own := settings{
			Operation: &replay.Operation{Name: s.Name}, function: s.function, logger: s.logger, isCompensation: true,
		}
		own.Spec = replay.Spec{Kind: d.kind, Target: d.name}
		if err := own.apply(options); err != nil {
			s.refuse("its compensation: " + err.Error())
		} else if own.Key != nil || own.Was != "" || own.Late != replay.NotLate || own.Spec.Compensate != nil {
			s.refuse("its compensation cannot have Key, Was, LateRun, LateSkip or Compensate")
		}
		s.Spec.Compensate = &own.Spec
		s.compensation = d
	}}
}

// Always is an option of [Compensate]. The compensation then also runs after a success, like a deferred call.
func Always() Option {
	return Option{"Always", nil, func(s *settings) {
		if s.Spec.Always = true; !s.isCompensation {
			s.refuse("orbit.Always is an option of orbit.Compensate")
		}
	}}
}

// RetryPolicy has the fields of a document's retry. A zero field has its default.
type RetryPolicy struct {
	// MaxAttempts includes the first. The default is 3.
	MaxAttempts int
	// InitialDelay defaults to 1 s, and MaxDelay to 1 minute.
	InitialDelay, MaxDelay time.Duration
	// Multiplier defaults to 2.
	Multiplier float64
	// Jitter is from 0 to 1. The default is 0.1; a negative value means none.
	Jitter float64
	// NonRetryable lists error codes.
	NonRetryable []string
	// NonRetryableErrors are compared with errors.Is to the error of a [Step]'s body.
	NonRetryableErrors []error
}

// Retry sets the retries of an effect or a [Scope]. A scope compensates each failed attempt.
func Retry(policy RetryPolicy) Option {
	return Option{"Retry", and(effectKinds, replay.Scope), func(s *settings) {
		fields := struct {
			MaxAttempts    int      `json:"max_attempts,omitempty"`
			InitialDelayMs int64    `json:"initial_delay_ms,omitempty"`
			MaxDelayMs     int64    `json:"max_delay_ms,omitempty"`
			Multiplier     float64  `json:"multiplier,omitempty"`
			Jitter         *float64 `json:"jitter,omitempty"`
			NonRetryable   []string `json:"non_retryable,omitempty"`
		}{
			policy.MaxAttempts, *s.milliseconds(policy.InitialDelay), *s.milliseconds(policy.MaxDelay),
			policy.Multiplier, nil, policy.NonRetryable,
		}
		if policy.Jitter != 0 {
			fields.Jitter = new(max(0, policy.Jitter))
		}
		data, err := encode(fields)
		s.Spec.Retry, s.retry = data, policy
		if err != nil || policy.MaxAttempts < 0 || policy.Jitter > 1 || cmp.Or(policy.Multiplier, 1) < 1 {
			s.refuse("its RetryPolicy needs a positive MaxAttempts, a Multiplier from 1, and a Jitter up to 1")
		}
		if len(policy.NonRetryableErrors) > 0 && s.Spec.Kind != replay.Inline {
			s.refuse("only a Step takes NonRetryableErrors; list error codes in NonRetryable")
		}
	}}
}
