package functiontest

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

type (
	flow = orbit.Flow
	code = func(f *flow, input int) (int, error)
)

var (
	node     *orbittest.Node
	lastName atomic.Int32
	note     = orbit.SignalRef[int]("note")
	proceed  = orbit.SignalRef[int]("proceed")
)

func TestMain(m *testing.M) {
	if address := os.Getenv(victimAddress); address != "" {
		runVictim(address)
	}
	var err error
	if node, err = orbittest.NewNode(orbittest.Options{}); err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	m.Run()
}

// fixture is one function with a name of its own, and the effects of its steps.
type fixture struct {
	*testing.T
	name    string
	limits  orbit.FunctionLimits
	slots   int
	undo    orbit.Target[orbit.Compensation[string, int], int]
	stop    func()
	mutex   sync.Mutex
	effects []string
	log     strings.Builder
}

func newFixture(t *testing.T) *fixture {
	name := fmt.Sprint("f", lastName.Add(1))
	x := &fixture{T: t, name: name, stop: func() {}}
	x.undo = orbit.TaskRef[orbit.Compensation[string, int], int](name+".undo", "1.0.0")
	t.Cleanup(func() { x.stop() })
	return x
}

// Write collects the worker's log.
func (x *fixture) Write(data []byte) (int, error) {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	return x.log.Write(data)
}

func (x *fixture) logger() *slog.Logger { return slog.New(slog.NewTextHandler(x, nil)) }

func (x *fixture) logged() string {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	return x.log.String()
}

// effect is a body that returns the length of its input.
func (x *fixture) effect(_ context.Context, text string) (int, error) {
	x.mutex.Lock()
	defer x.mutex.Unlock()
	x.effects = append(x.effects, text)
	return len(text), nil
}

// do returns a step whose effect is its name.
func (x *fixture) do(f *flow, name string, options ...orbit.Option) *orbit.Future[int] {
	return orbit.Step(f, name, x.effect, name, options...)
}

func (x *fixture) wantEffects(want string) {
	x.Helper()
	x.mutex.Lock()
	defer x.mutex.Unlock()
	equal(x.T, strings.Join(x.effects, " "), want)
}

func (x *fixture) build(code code, options ...orbit.FunctionOption) (*orbit.Worker, orbit.Dependency) {
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: x.logger(), Slots: x.slots})
	worker.LimitFunctions(x.limits)
	orbit.Handle(worker, x.name+".undo", "1.0.0",
		func(ctx context.Context, step orbit.Compensation[string, int]) (int, error) {
			return x.effect(ctx, "undo-"+step.Input)
		})
	options = append(options, orbit.Uses(x.undo, note, proceed))
	return worker, orbit.Function(worker, x.name, "1.0.0", code, options...)
}

// release replaces the worker with one that has this code.
func (x *fixture) release(code code, options ...orbit.FunctionOption) {
	x.Helper()
	x.serve(x.build(code, options...))
}

func (x *fixture) serve(worker *orbit.Worker, function orbit.Dependency) {
	x.Helper()
	x.stop()
	check(x.T, node.Client.DeployFunction(x.Context(), function))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- worker.Run(ctx) }()
	x.stop = sync.OnceFunc(func() { cancel(); check(x.T, <-done) })
}

func (x *fixture) start(input any) run {
	x.Helper()
	execution, err := node.Client.Start(x.Context(), x.name, input, orbit.StartOptions{})
	check(x.T, err)
	return run{x.T, execution}
}

// launch releases the code, and starts it with the input 1.
func (x *fixture) launch(code code, options ...orbit.FunctionOption) run {
	x.Helper()
	x.release(code, options...)
	return x.start(1)
}

type run struct {
	t *testing.T
	*orbit.Execution
}

type event struct {
	Type, Step string
	Error      struct{ Code, Message string }
}

// await returns the first event of this type whose step contains the text. It fails if the function stops first.
func (r run) await(kind, step string) event {
	r.t.Helper()
	for update, err := range r.Stream(r.t.Context(), orbit.StreamOptions{Run: 1}) {
		check(r.t, err)
		var e event
		if len(update.Event.JSON) > 0 {
			check(r.t, json.Unmarshal(update.Event.JSON, &e))
		}
		if e.Type == kind && strings.Contains(e.Step, step) {
			return e
		}
		if e.Type == "StepSuspended" && strings.Contains(e.Step, ".@") {
			r.t.Fatalf("suspended before %s %s: %v", kind, step, e.Error)
		}
	}
	r.t.Fatalf("the execution has ended without %s %s", kind, step)
	return event{}
}

func (r run) wantSuspension(code string, texts ...string) {
	r.t.Helper()
	e := r.await("StepSuspended", ".@")
	contains(r.t, e.Error.Code+" "+e.Error.Message, append(texts, code+" ")...)
}

func (r run) send(signal string, payloads ...any) {
	r.t.Helper()
	for _, payload := range payloads {
		check(r.t, r.Signal(r.t.Context(), signal, payload))
	}
}

func (r run) wantResult(want int) {
	r.t.Helper()
	r.await("WorkflowCompleted", "")
	r.wantRedriven(want)
}

// wantRedriven is like wantResult, for a history that has a suspension.
func (r run) wantRedriven(want int) {
	r.t.Helper()
	var got int
	check(r.t, r.Result(r.t.Context(), &got))
	equal(r.t, got, want)
}

func (r run) redrive() {
	r.t.Helper()
	check(r.t, r.Redrive(r.t.Context(), orbit.RedriveOptions{}))
}

// lineOf returns the position of the line of the caller's file that ends with this comment.
func lineOf(t *testing.T, comment string) string {
	_, file, _, _ := runtime.Caller(1)
	file = file[strings.LastIndexByte(file, '/')+1:]
	source, err := os.ReadFile(file)
	check(t, err)
	before, _, found := strings.Cut(string(source), "// "+comment+"\n")
	equal(t, found, true)
	return fmt.Sprint(file, ":", strings.Count(before, "\n")+1)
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

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q lacks %q", text, part)
		}
	}
}
