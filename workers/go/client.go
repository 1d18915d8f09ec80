package orbit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/metadata"

	"orbit-sdk/orbit/internal/gen/apipb"
)

const (
	attemptTimeout = 20 * time.Second
	// waitMs is the duration of one long poll. It must be shorter than attemptTimeout.
	waitMs = 10_000
	// firstWaitMs is the wait of a start. The start is unconfirmed meanwhile, so a longer wait is a request of its own.
	firstWaitMs = 2_000
)

// ClientOptions configure a [Client]. All fields are optional.
type ClientOptions struct {
	Credentials Credentials
	// RetryFor limits the retries of a request after a transient error. The default is 30 s; negative means none.
	RetryFor time.Duration
	// Blobs keeps large and binary fields in a store.
	Blobs *Blobs
}

// Client starts and controls executions. It is safe for concurrent use.
type Client struct {
	nodes        nodes
	interceptors []CallInterceptor
	conns        []*grpc.ClientConn
	current      atomic.Int32
	closed       atomic.Bool
	retryFor     time.Duration
	blobs        *Blobs
}

// NewClient returns a client for comma-separated gRPC addresses of the form host:port. It connects on first use.
func NewClient(addresses string, options ClientOptions) (*Client, error) {
	n, err := parseNodes(addresses, options.Credentials)
	if err != nil {
		return nil, err
	}
	if err := options.Blobs.validate(); err != nil {
		return nil, err
	}
	warnIfUnitless(slog.Default(), "RetryFor", options.RetryFor)
	c, err := newClient(n, options.RetryFor)
	if err == nil {
		c.blobs = options.Blobs
	}
	return c, err
}

func newClient(n nodes, retryFor time.Duration) (*Client, error) {
	// By default, gRPC waits up to two minutes before it notices that a node is back.
	delays := grpcbackoff.Config{BaseDelay: time.Second, Multiplier: 1, Jitter: 0.5, MaxDelay: time.Second}
	reconnect := grpc.ConnectParams{Backoff: delays, MinConnectTimeout: 5 * time.Second}
	n.options = append(n.options, grpc.WithConnectParams(reconnect))
	c := &Client{nodes: n, retryFor: cmp.Or(retryFor, 30*time.Second)}
	for _, address := range n.addresses {
		conn, err := n.dial(address)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.conns = append(c.conns, conn)
	}
	return c, nil
}

// Close closes the connections. Requests in progress fail.
func (c *Client) Close() (err error) {
	c.closed.Store(true)
	for _, conn := range c.conns {
		err = errors.Join(err, conn.Close())
	}
	return err
}

// Deploy registers the workflows of a YAML or JSON source. Deploying the same content again has no effect.
func (c *Client) Deploy(ctx context.Context, source string) error {
	request := &apipb.RegisterWorkflowsRequest{Source: source, Format: "yaml"}
	return c.call(ctx, apipb.OrbitService_RegisterWorkflows_FullMethodName, request, &apipb.RegisterWorkflowsResponse{})
}

// StartOptions configure [Client.Start]. All fields are optional.
type StartOptions struct {
	// ID is the execution id; the default is random. Repeating a start with the same id and input has no effect.
	ID string
	// Version defaults to the workflow's latest version.
	Version string
	// Priority is from 1 (highest) to 5. The default is 3.
	Priority uint32
	// FairnessKey groups tasks for round-robin dispatch within a priority.
	FairnessKey string
	// Traceparent is the caller's W3C trace context. Inside a handler, the default is that of the task.
	Traceparent string
}

// Start starts an execution. The input must encode to a JSON object; nil means {}.
func (c *Client) Start(ctx context.Context, workflow string, input any, options StartOptions) (*Execution, error) {
	return c.start(ctx, &apipb.StartExecutionRequest{Workflow: workflow}, input, options)
}

// StartAt is like [Client.Start], but delays the first step until a time. The execution exists at once.
// Nodes up to 0.7.0 ignore the delay.
func (c *Client) StartAt(
	ctx context.Context, at time.Time, workflow string, input any, options StartOptions,
) (*Execution, error) {
	return c.start(ctx, &apipb.StartExecutionRequest{Workflow: workflow, StartAtMs: toMilliseconds(at)}, input, options)
}

// StartAfter is like [Client.StartAt], with a delay from the node's current time.
func (c *Client) StartAfter(
	ctx context.Context, delay time.Duration, workflow string, input any, options StartOptions,
) (*Execution, error) {
	warnIfUnitless(slog.Default(), "StartAfter", delay)
	delayMs := optional(uint64(max(delay.Milliseconds(), 0)))
	return c.start(ctx, &apipb.StartExecutionRequest{Workflow: workflow, StartAfterMs: delayMs}, input, options)
}

// StartAndWait is [Client.Start] and then [Execution.Result], in one request if the execution is short.
// The end of ctx does not cancel the execution, so set an id to find it again.
func (c *Client) StartAndWait(ctx context.Context, workflow string, input any, options StartOptions, target any) error {
	id := cmp.Or(options.ID, rand.Text())
	request := &apipb.StartExecutionRequest{Workflow: workflow, ExecutionId: &id, WaitMs: optional[uint64](firstWaitMs)}
	execution, state, err := c.startWithState(ctx, request, input, options)
	// A node refuses the whole request if the caller may not read.
	var failure *RequestError
	if errors.As(err, &failure) && failure.Code == "FORBIDDEN" {
		execution, err = c.start(ctx, &apipb.StartExecutionRequest{Workflow: workflow, ExecutionId: &id}, input, options)
	}
	if errors.As(err, &failure) && failure.transient() {
		return fmt.Errorf("%w; it may have started", err)
	}
	if err != nil {
		return err
	}
	if isFinished(state) {
		err = execution.output(ctx, state, target)
	} else {
		err = execution.Result(ctx, target)
	}
	var end *ExecutionError
	if err == nil || errors.As(err, &end) {
		return err
	}
	return fmt.Errorf("%w; execution %s has started", err, execution.ID)
}

func (c *Client) start(
	ctx context.Context, request *apipb.StartExecutionRequest, input any, options StartOptions,
) (*Execution, error) {
	execution, _, err := c.startWithState(ctx, request, input, options)
	return execution, err
}

// startWithState also returns the state, which is nil unless the node has waited.
func (c *Client) startWithState(
	ctx context.Context, request *apipb.StartExecutionRequest, input any, options StartOptions,
) (*Execution, *apipb.ExecutionState, error) {
	data, err := c.payload(ctx, input)
	if err != nil {
		return nil, nil, err
	}
	if options.Traceparent != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "traceparent", options.Traceparent)
	}
	id := cmp.Or(options.ID, request.GetExecutionId(), rand.Text())
	request.Input, request.ExecutionId, request.Version = data, optional(id), optional(options.Version)
	request.Priority, request.FairnessKey = optional(options.Priority), optional(options.FairnessKey)
	var response apipb.StartExecutionResponse
	policy := callPolicy{idempotent: true, withAge: request.WaitMs != nil, timeout: attemptTimeout}
	if err := c.send(ctx, apipb.OrbitService_StartExecution_FullMethodName, request, &response, policy); err != nil {
		return nil, nil, fmt.Errorf("starting execution %s: %w", id, err)
	}
	// A generated id cannot have run before a restore.
	if response.GetWarning() != "" && options.ID != "" {
		slog.Warn("orbit: " + response.GetWarning())
	}
	// An interceptor may have changed the id. If a random one exists, an earlier attempt created it.
	created := response.Created || options.ID == "" && response.ExecutionId == id
	return &Execution{ID: cmp.Or(response.ExecutionId, id), Created: created, client: c}, response.State, nil
}

// SignalWithStartOptions configure [Client.SignalWithStart]. ID and Signal are required.
type SignalWithStartOptions struct {
	// ID is the execution id.
	ID string
	// Signal and Payload are the name and value of the signal. A nil value means {}.
	Signal  string
	Payload any
	// DedupID makes repeated signals count once. The default is random.
	DedupID string
	// Version defaults to the workflow's latest version.
	Version string
	// Priority and FairnessKey are as in [StartOptions]. Nodes up to 0.8.0 ignore them.
	Priority    uint32
	FairnessKey string
}

// SignalWithStart sends a signal, and atomically starts the execution first if it does not exist.
// If it exists, only its workflow must match.
func (c *Client) SignalWithStart(
	ctx context.Context, workflow string, input any, options SignalWithStartOptions,
) (*Execution, error) {
	signalStart := &SignalStart{workflow, input, options.Version, options.Priority, options.FairnessKey}
	start, inputErr := signalStart.message(ctx, c)
	value, valueErr := c.payload(ctx, options.Payload)
	if err := errors.Join(inputErr, valueErr); err != nil {
		return nil, err
	}
	request := &apipb.SignalExecutionRequest{
		ExecutionId: options.ID, Signal: options.Signal, Payload: value,
		DedupId: optional(cmp.Or(options.DedupID, rand.Text())), Start: start,
	}
	var response apipb.SignalExecutionResponse
	if err := c.call(ctx, apipb.OrbitService_SignalExecution_FullMethodName, request, &response); err != nil {
		return nil, fmt.Errorf("signalling execution %s: %w", options.ID, err)
	}
	return &Execution{ID: response.ExecutionId, Created: response.GetCreated(), client: c}, nil
}

// Execution returns a handle for an existing execution, without sending a request.
func (c *Client) Execution(id string) *Execution { return &Execution{ID: id, client: c} }

// payload encodes nil as no bytes, which a node reads as {}.
func payload(value any) ([]byte, error) {
	if value == nil {
		return nil, nil
	}
	return encodeLossless(value)
}

// optional converts a zero value to an absent protobuf field.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}
