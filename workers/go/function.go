package orbit

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"orbit-sdk/orbit/internal/replay"
)

// activationSuffix follows a function's name in the task name of its activations.
const activationSuffix = "()"

// function is a registered durable function.
type function struct {
	declaration
	code             replay.Definition
	uses             []*declaration
	alsoServes       []string
	attributes       map[string]any
	expectedFailures []string
	stableKeys       bool
	retainOpenItems  bool
	// warnings has the subjects of the warnings that are logged already.
	warnings sync.Map
}

// isFirstWarning keeps a warning about the code from recurring in each execution and replay.
func (fn *function) isFirstWarning(subject any) bool {
	_, isKnown := fn.warnings.LoadOrStore(subject, true)
	return !isKnown
}

// Function registers a durable function: a workflow that is written as code, and survives the end of its process.
// Call it before [Worker.Run], and register the function's document with [Client.DeployFunction]. It panics on a
// duplicate.
//
// The code is replayed, so it must depend only on its input and on the results of its steps. If it returns a [Failure]
// or the error of a step, the execution fails and its steps are compensated. Any other error, or a panic, is a bug:
// after three attempts the function is suspended, and nothing is compensated.
func Function[In, Out any](
	worker *Worker, name, version string, code func(f *Flow, input In) (Out, error), options ...FunctionOption,
) Target[In, Out] {
	fn := &function{declaration: declare[In, Out](replay.Workflow, name, version)}
	fn.function = fn
	fn.code = replay.Definition{
		Name: name, Source: cmp.Or(replay.SourceOf(code), replay.SourceLine()),
		Encode: encodeValue, FailingBody: failingBody,
	}
	fn.code.Main = func(r *replay.Replay) replay.Outcome {
		f := &Flow{replay: r, function: fn}
		return f.run(func() (any, error) {
			var input In
			if err := decodeInFunction(r.Input, &input); err != nil {
				return nil, Fail("INVALID_INPUT", err)
			}
			return code(f, input)
		})
	}
	for _, option := range options {
		option(fn)
	}
	if worker.functions == nil {
		worker.functions = map[contract]*function{}
	}
	for _, version := range append([]string{version}, fn.alsoServes...) {
		key := contract{name + activationSuffix, version}
		if other := worker.functions[key]; other != nil && other != fn {
			panic(fmt.Sprintf("orbit: the function %s@%s already has code", name, version))
		}
		worker.functions[key] = fn
	}
	return Target[In, Out]{&fn.declaration}
}

// FunctionOption configures a [Function].
type FunctionOption func(*function)

// Uses declares the tasks, children and signals that the code reaches, including compensations.
// A change of them needs a new version.
func Uses(dependencies ...Dependency) FunctionOption {
	return func(fn *function) {
		for _, dependency := range dependencies {
			used := dependency.declared()
			if used == nil {
				panic(fmt.Sprintf("orbit: the function %s uses a zero Target or Signal", fn.name))
			}
			if other := fn.find(used); other != nil && !other.hasContractOf(used) {
				panic(fmt.Sprintf("orbit: the function %s uses two different contracts of %s", fn.name, used.name))
			}
			fn.uses = append(fn.uses, used)
			fn.code.HasSignals = fn.code.HasSignals || used.kind == replay.Await
		}
	}
}

// Retired names removed steps that open executions may have recorded.
func Retired(names ...string) FunctionOption {
	return func(fn *function) {
		for _, name := range names {
			fn.code.Retired = append(fn.code.Retired, replay.StepID(name))
		}
	}
}

// AlsoServes names older versions whose executions this code also runs. [Flow.Version] tells them apart.
func AlsoServes(versions ...string) FunctionOption {
	return func(fn *function) { fn.alsoServes = append(fn.alsoServes, versions...) }
}

// Attribute declares a searchable attribute. Its kind is string, integer, number, boolean or time. The expression,
// such as input.customer, is evaluated once at the start.
func Attribute(name, kind, expression string) FunctionOption {
	return declareAttribute(name, section{"type": kind, "value": expression})
}

// MutableAttribute is like [Attribute], for one that [Flow.SetAttributes] can change. With an empty expression, it has
// no value at the start.
func MutableAttribute(name, kind, expression string) FunctionOption {
	fields := section{"type": kind, "mutable": true}
	if expression != "" {
		fields["value"] = expression
	}
	return declareAttribute(name, fields)
}

func declareAttribute(name string, fields section) FunctionOption {
	return func(fn *function) {
		if fn.attributes == nil {
			fn.attributes = map[string]any{}
		}
		fn.attributes[name] = fields
	}
}

// ExpectedFailures names the error codes that are business outcomes. They fail the execution, but are counted apart.
func ExpectedFailures(codes ...string) FunctionOption {
	return func(fn *function) { fn.expectedFailures = append(fn.expectedFailures, codes...) }
}

// StableKeys gives a start that is repeated with the same id and input the same idempotency keys.
func StableKeys() FunctionOption { return func(fn *function) { fn.stableKeys = true } }

// RetainOpenItems keeps a finished execution past its retention, until its open items are closed.
func RetainOpenItems() FunctionOption { return func(fn *function) { fn.retainOpenItems = true } }

// IsolatedBlocks promises that no [Scope] or [Repeat] changes a variable outside its body. A replay then skips the
// finished ones, so a long loop resumes at its open iteration. By default, a replay runs their code again.
func IsolatedBlocks() FunctionOption {
	return func(fn *function) { fn.code.HasIsolatedBlocks = true }
}

func (fn *function) find(wanted *declaration) *declaration {
	for _, used := range fn.uses {
		if used.kind == wanted.kind && used.name == wanted.name {
			return used
		}
	}
	return nil
}

// require refuses a dependency before the node does, so that the message has the line.
func (fn *function) require(d *declaration) error {
	if d == nil {
		return errors.New("its Target or Signal is a zero value")
	}
	if fn.find(d) == nil {
		return fmt.Errorf("the function does not declare %s; add it to orbit.Uses", d.name)
	}
	return nil
}

// FunctionLimits bound the durable functions of a [Worker]. All fields are optional.
type FunctionLimits struct {
	// ParkAfter is the idle time after which a function leaves memory. It leaves at once if it only has longer sleeps.
	// The default is 5 minutes.
	ParkAfter time.Duration
	// MaxIdle is the number of idle functions in memory, up to 10,000. The default is 1,000. With a negative value,
	// the code is replayed after each wait.
	MaxIdle int
	// MaxTurn is the time for which code may run without waiting for a step. The default is 30 s. Use a negative
	// value with a debugger.
	MaxTurn time.Duration
	// OnReplay reports the number of steps of each replay. It runs on the goroutine of [Worker.Run] and must not block.
	OnReplay func(function string, steps int)
}

// LimitFunctions sets the limits of the worker's durable functions. Call it before [Worker.Run].
func (w *Worker) LimitFunctions(limits FunctionLimits) {
	warnIfUnitless(w.options.Logger, "ParkAfter", limits.ParkAfter)
	warnIfUnitless(w.options.Logger, "MaxTurn", limits.MaxTurn)
	w.limits = limits
}

func (l FunctionLimits) withDefaults() FunctionLimits {
	l.ParkAfter, l.MaxTurn = cmp.Or(l.ParkAfter, 5*time.Minute), cmp.Or(l.MaxTurn, 30*time.Second)
	l.MaxIdle = max(0, min(cmp.Or(l.MaxIdle, 1_000), 10_000))
	return l
}

func (w *Worker) replayOptions() replay.Options {
	limits := w.limits.withDefaults()
	return replay.Options{Logger: w.options.Logger, ParkAfter: limits.ParkAfter, MaxTurn: limits.MaxTurn}
}
