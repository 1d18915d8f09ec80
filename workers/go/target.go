package orbit

import (
	"encoding/json"
	"reflect"

	"orbit-sdk/orbit/internal/replay"
	"orbit-sdk/orbit/internal/schema"
)

// declaration is an entry of a function's document. Its kind is that of the steps that use it.
type declaration struct {
	kind          replay.Kind
	name, version string
	input, output reflect.Type
	isKeyed       bool
	// function is set if the target is a function of this program.
	function *function
}

func declare[In, Out any](kind replay.Kind, name, version string) declaration {
	return declaration{
		kind: kind, name: name, version: version, input: reflect.TypeFor[In](), output: reflect.TypeFor[Out](),
	}
}

func (d *declaration) contract() map[string]any {
	contract := map[string]any{"version": d.version}
	for field, t := range map[string]reflect.Type{"input": d.input, "output": d.output} {
		// No schema may hold up a refund.
		if s := schema.For(t); len(s) > 0 && !t.Implements(compensationType) {
			contract[field] = s
		}
	}
	return contract
}

func (d *declaration) hasContractOf(other *declaration) bool {
	return d.isKeyed == other.isKeyed && reflect.DeepEqual(d.contract(), other.contract())
}

// Dependency is a [Target], a [Signal], or the result of [Sends].
type Dependency interface{ declared() *declaration }

// Target is a task or a workflow that a function can invoke. Its types become the schemas of its contract.
type Target[In, Out any] struct{ declaration *declaration }

func (t Target[In, Out]) declared() *declaration { return t.declaration }

// HandleTask is like [Handle], but returns the task for use in a function.
func HandleTask[In, Out any](worker *Worker, name, version string, handler Handler[In, Out]) Target[In, Out] {
	Handle(worker, name, version, handler)
	return TaskRef[In, Out](name, version)
}

// TaskRef refers to a task of any worker, in any language.
func TaskRef[In, Out any](name, version string) Target[In, Out] {
	return Target[In, Out]{new(declare[In, Out](replay.Task, name, version))}
}

// WorkflowRef refers to a deployed workflow.
func WorkflowRef[In, Out any](name, version string) Target[In, Out] {
	return Target[In, Out]{new(declare[In, Out](replay.Workflow, name, version))}
}

const httpTaskName = "orbit.http.request"

// HTTPTask returns the built-in task with which a node sends an HTTP request.
func HTTPTask() Target[HTTPRequest, HTTPResponse] {
	return TaskRef[HTTPRequest, HTTPResponse](httpTaskName, "1.0.0")
}

// HTTPRequest is the input of [HTTPTask]. docs/http-task.md describes its fields.
type HTTPRequest struct {
	Method  string         `json:"method"`
	URL     string         `json:"url"`
	Query   map[string]any `json:"query,omitempty"`
	Headers map[string]any `json:"headers,omitempty"`
	Body    any            `json:"body,omitempty"`
	Timeout string         `json:"timeout,omitempty"`
	// Accept lists further statuses that count as a success.
	Accept []int `json:"accept,omitempty"`
}

// HTTPResponse is the output of [HTTPTask].
type HTTPResponse struct {
	Status    int               `json:"status"`
	Headers   map[string]string `json:"headers"`
	Body      json.RawMessage   `json:"body"`
	Encoding  string            `json:"encoding,omitempty"`
	JSONError string            `json:"json_error,omitempty"`
}

// Compensation is the input of a task or workflow that reverses a step.
type Compensation[In, Out any] struct {
	// Input is the step's. It is the zero value for a scope.
	Input In `json:"input,omitempty"`
	// Output is nil if the step has no result.
	Output *Out `json:"output"`
	// Unknown means that the step may or may not have taken effect.
	Unknown bool `json:"unknown"`
	// IdempotencyKey is the step's.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
}

func (Compensation[In, Out]) isCompensation() {}

var compensationType = reflect.TypeFor[interface{ isCompensation() }]()

// Signal is a signal with a payload of type T. In [Uses], it lets a function wait for it.
type Signal[T any] struct{ declaration *declaration }

func (s Signal[T]) declared() *declaration { return s.declaration }

// SignalRef refers to a signal that is sent to an execution's id.
func SignalRef[T any](name string) Signal[T] {
	return Signal[T]{new(declare[T, any](replay.Await, name, ""))}
}

// KeyedSignalRef refers to a signal that is sent to a correlation key. Its waits need [CorrelationKey].
func KeyedSignalRef[T any](name string) Signal[T] {
	signal := SignalRef[T](name)
	signal.declaration.isKeyed = true
	return signal
}

// ReplySignal is a signal with a payload of type T, whose sender awaits a reply of type R. Pass it to [Uses] and
// [Receive]. For [Wait] and [Send], use its Signal.
type ReplySignal[T, R any] struct{ Signal[T] }

// ReplySignalRef refers to a signal that has a reply. The type of the reply is not part of the function's document.
func ReplySignalRef[T, R any](name string) ReplySignal[T, R] {
	return ReplySignal[T, R]{SignalRef[T](name)}
}

// Receivable is a [ReplySignal], or a [Signal], whose reply has the type any.
type Receivable[T, R any] interface {
	describeWait(*settings) error
	// hasTypes lets the compiler infer T and R.
	hasTypes(T, R)
}

func (Signal[T]) hasTypes(T, any) {}

func (ReplySignal[T, R]) hasTypes(T, R) {}

// Sends lets a function send a signal to other executions. Pass it to [Uses].
func Sends[T any](signal Signal[T]) Dependency {
	if signal.declaration == nil {
		return signal
	}
	return Signal[T]{new(declare[any, any](replay.Signal, signal.declaration.name, ""))}
}
