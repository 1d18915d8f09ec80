package orbit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// callPolicy determines how a request is sent and retried.
type callPolicy struct {
	// A request that is not idempotent is retried only if it had no effect.
	idempotent bool
	// isSingle leaves all retries to the caller.
	isSingle bool
	// withAge makes a repeat state its age, so that the node does not start an expired execution again.
	withAge bool
	// timeout limits each attempt, unless it is zero.
	timeout time.Duration
	options []grpc.CallOption
	// openStream replaces the unary call, if it is set.
	openStream func(context.Context, *grpc.ClientConn, *Call, grpc.CallOption) *RequestError
}

// call sends an idempotent request.
func (c *Client) call(ctx context.Context, method string, request, response proto.Message) error {
	return c.send(ctx, method, request, response, callPolicy{idempotent: true, timeout: attemptTimeout})
}

// callOnce sends a request that must not take effect twice.
func (c *Client) callOnce(ctx context.Context, method string, request, response proto.Message) error {
	return c.send(ctx, method, request, response, callPolicy{timeout: attemptTimeout})
}

func (c *Client) send(ctx context.Context, method string, request, response proto.Message, policy callPolicy) error {
	md, _ := metadata.FromOutgoingContext(ctx)
	call := &Call{strings.TrimPrefix(method, "/"), request, response, metadata.Join(md)}
	return CallFunc(func(ctx context.Context, call *Call) error {
		md := call.Metadata.Copy()
		// This default comes last, so that an interceptor's span takes precedence.
		if task := TaskFrom(ctx); task != nil && task.Traceparent != "" && len(md.Get("traceparent")) == 0 {
			md.Set("traceparent", task.Traceparent)
		}
		return c.retry(metadata.NewOutgoingContext(ctx, md), call, policy)
	}).intercepted(c.interceptors)(ctx, call)
}

// retry repeats a request on the next node after a transient error.
func (c *Client) retry(ctx context.Context, call *Call, policy callPolicy) error {
	var delays backoff
	var firstFailure time.Time
	var firstSent time.Time // The first attempt that may have reached a node.
	mayRetryToken := true
	for {
		node := c.current.Load()
		sent := time.Now()
		failure, err := c.nodes.authorized(ctx, &mayRetryToken, func(token grpc.CallOption) *RequestError {
			return c.attempt(withRetryAge(ctx, firstSent), node, call, policy, token)
		})
		if failure == nil {
			return err
		}
		if !failure.transient() || c.closed.Load() {
			return failure
		}
		c.current.CompareAndSwap(node, (node+1)%int32(len(c.conns)))
		if policy.withAge && !failure.hadNoEffect() {
			firstSent = cmp.Or(firstSent, sent)
		}
		firstFailure = cmp.Or(firstFailure, time.Now())
		isLast := policy.isSingle || time.Since(firstFailure) > c.retryFor
		if ctx.Err() == nil && (isLast || !policy.idempotent && !failure.hadNoEffect()) {
			return failure
		}
		select {
		case <-time.After(max(failure.retryAfter, delays.next())):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w (last attempt: %w)", ctx.Err(), failure)
		}
	}
}

func withRetryAge(ctx context.Context, firstSent time.Time) context.Context {
	if firstSent.IsZero() {
		return ctx
	}
	ageMs := strconv.FormatInt(time.Since(firstSent).Milliseconds(), 10)
	return metadata.AppendToOutgoingContext(ctx, "orbit-retry-age-ms", ageMs)
}

func (c *Client) attempt(
	ctx context.Context, node int32, call *Call, policy callPolicy, token grpc.CallOption,
) *RequestError {
	if policy.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, policy.timeout)
		defer cancel()
	}
	if policy.openStream != nil {
		if failure := policy.openStream(ctx, c.conns[node], call, token); failure != nil {
			return failure.namingProxy(c.nodes.addresses[node])
		}
		return nil
	}
	var trailer metadata.MD
	var server peer.Peer
	options := slices.Concat([]grpc.CallOption{token, grpc.Trailer(&trailer), grpc.Peer(&server)}, policy.options)
	err := c.conns[node].Invoke(ctx, "/"+call.Method, call.Request, call.Response, options...)
	if err == nil {
		return nil
	}
	failure := requestError(err, trailer).namingProxy(c.nodes.addresses[node])
	failure.unsent = server.Addr == nil // gRPC sets the peer once it has opened a stream.
	return failure
}

// Stub returns the generated client of the whole API. Package api has its messages.
//
// It shares this client's connections, credentials and interceptors, and its errors are [*RequestError] values. Only
// the context limits the duration of a call. A write is retried only if it had no effect.
func (c *Client) Stub() apipb.OrbitServiceClient { return apipb.NewOrbitServiceClient(stubConn{c}) }

// PayloadStub is like [Client.Stub], for the service that reads large inputs and outputs.
func (c *Client) PayloadStub() apipb.PayloadServiceClient {
	return apipb.NewPayloadServiceClient(stubConn{c})
}

var readMethod = regexp.MustCompile(`^(Get|List|Count|Read|Wait|Query|Check|Preview)[A-Z]`)

type stubConn struct{ client *Client }

func (s stubConn) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	policy := callPolicy{idempotent: readMethod.MatchString(path.Base(method)), options: options}
	return s.client.send(ctx, method, request.(proto.Message), response.(proto.Message), policy)
}

func (stubConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("orbit: the stub cannot stream; use Execution.Stream")
}
