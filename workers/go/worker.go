package orbit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"time"
)

const maxSlots = 10_000

// WorkerOptions configure a [Worker]. All fields are optional.
type WorkerOptions struct {
	// ID identifies the worker across restarts. The default is the host name.
	ID string
	// Slots is the maximum number of concurrent tasks, up to 10,000. The default is 8.
	Slots int
	// Grace is the time that tasks get to finish at shutdown. The default is 30 s; a negative value means none.
	Grace time.Duration
	// SessionFile stores the session id, so that a restart after a crash requeues the old tasks immediately.
	// Each process needs its own file.
	SessionFile string
	Credentials Credentials
	// Logger defaults to slog.Default().
	Logger *slog.Logger
	Hooks  Hooks
	// NoStackTraces keeps the stack trace of a panic out of the failure's details. It is still logged.
	NoStackTraces bool
	// Blobs keeps large and binary fields in a store.
	Blobs *Blobs
}

// Hooks report metrics. They are optional, run on the goroutine of [Worker.Run] and must not block.
type Hooks struct {
	// Slots is called when the number of running tasks changes.
	Slots func(busy, total int)
	// TaskFinished is called when a handler returns. The code is empty after a success.
	TaskFinished func(task *Task, duration time.Duration, code string)
	// Connected is called for the first connection and for each reconnect.
	Connected func(address string)
	// Disconnected is called when a connection breaks or cannot be opened.
	Disconnected func(address string, err error)
}

// Worker receives tasks from a cluster and runs each in a goroutine.
type Worker struct {
	addresses    string
	options      WorkerOptions
	handlers     map[contract]rawHandler
	interceptors []TaskInterceptor
	functions    map[contract]*function // by the contract of their activations
	limits       FunctionLimits
}

type contract struct{ name, version string }

// NewWorker returns a worker for comma-separated gRPC addresses of the form host:port.
// It connects to a random one, and moves to the next after an error.
func NewWorker(addresses string, options WorkerOptions) *Worker {
	host, _ := os.Hostname()
	options.ID = cmp.Or(options.ID, host, "go-worker")
	options.Slots = cmp.Or(options.Slots, 8)
	options.Grace = cmp.Or(options.Grace, 30*time.Second)
	options.Logger = cmp.Or(options.Logger, slog.Default())
	warnIfUnitless(options.Logger, "Grace", options.Grace)
	return &Worker{addresses: addresses, options: options, handlers: map[contract]rawHandler{}}
}

// Handle registers the handler of one task version. Call it before [Worker.Run]. It panics on a duplicate.
func Handle[In, Out any](worker *Worker, name, version string, handler Handler[In, Out]) {
	key := contract{name, version}
	if worker.handlers[key] != nil {
		panic(fmt.Sprintf("orbit: %s@%s already has a handler", name, version))
	}
	worker.handlers[key] = handler.raw
}

// Run works until ctx is done, then lets tasks finish within the grace period, unregisters and returns nil.
// Handlers that outlast the grace period are cancelled, and get 2 s to return.
// It reconnects as needed, and fails only if the options are invalid or a node refuses the worker permanently.
func (w *Worker) Run(ctx context.Context) error {
	if len(w.handlers)+len(w.functions) == 0 {
		return errors.New("orbit: the worker has no tasks; call Handle before Run")
	}
	if w.options.Slots < 1 || w.options.Slots > maxSlots {
		return fmt.Errorf("orbit: Slots must be from 1 to %d, not %d", maxSlots, w.options.Slots)
	}
	if err := w.options.Blobs.validate(); err != nil {
		return err
	}
	nodes, err := parseNodes(w.addresses, w.options.Credentials)
	if err != nil {
		return err
	}
	id, err := sessionFile(w.options.SessionFile).load()
	if err != nil {
		return fmt.Errorf("orbit: session file: %w", err)
	}
	client, err := newClient(nodes, 0)
	if err != nil {
		return err
	}
	defer client.Close()
	// Tasks and the connection outlive ctx by the grace period.
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	s := &session{
		WorkerOptions: w.options, handlers: w.handlers, nodes: nodes, id: id, ctx: lifetime, cancel: cancel,
		events: make(chan func(), 256), held: map[string]*delivery{}, byKey: map[string][]*delivery{},
		interceptors: w.interceptors, shuttingDown: make(chan struct{}), client: client,
		dialer: dialer{node: rand.N(len(nodes.addresses)), mayRetryToken: true},
	}
	s.functions = newFunctionHost(s, w)
	return s.run(ctx.Done())
}
