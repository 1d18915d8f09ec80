package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// TaskFunc runs the rest of an attempt. Its error is a [*Failure], which unwraps to the handler's error, if any.
type TaskFunc func(ctx context.Context, input json.RawMessage) (json.RawMessage, error)

// TaskInterceptor wraps one attempt, including the decoding of its input. It may change the context, the input, the
// output and the error, or skip next. [TaskFrom] returns the task.
type TaskInterceptor func(ctx context.Context, input json.RawMessage, next TaskFunc) (json.RawMessage, error)

// Use adds interceptors around all handlers. The first is the outermost. Call it before [Worker.Run].
func (w *Worker) Use(interceptors ...TaskInterceptor) {
	w.interceptors = append(w.interceptors, interceptors...)
}

func (h rawHandler) intercepted(interceptors []TaskInterceptor) rawHandler {
	for _, interceptor := range slices.Backward(interceptors) {
		inner := h
		next := func(ctx context.Context, input json.RawMessage) (json.RawMessage, error) {
			output, failure := inner.attempt(ctx, input)
			if failure != nil {
				return nil, failure
			}
			return output, nil
		}
		h = func(ctx context.Context, input []byte) ([]byte, error) {
			output, err := interceptor(ctx, input, next)
			if err == nil && len(output) > 0 && !validJSON(output) {
				err = Fail("INVALID_OUTPUT", errors.New("an interceptor returned invalid JSON")).Final().Unknown()
			}
			return output, err
		}
	}
	return h
}

// Call is one request of a [Client]. Its messages have the types of package api.
type Call struct {
	// Method is the gRPC method, such as orbit.api.v1.OrbitService/StartExecution.
	Method  string
	Request proto.Message
	// Response is filled in when the request succeeds.
	Response proto.Message
	// Metadata is sent with the request. It is never nil.
	Metadata metadata.MD
}

// CallFunc sends a request, with all its retries.
type CallFunc func(ctx context.Context, call *Call) error

// CallInterceptor wraps one request with all its retries. It may change the request and its metadata.
type CallInterceptor func(ctx context.Context, call *Call, next CallFunc) error

// Use adds interceptors around all requests. The first is the outermost. Call it before the first request.
func (c *Client) Use(interceptors ...CallInterceptor) {
	c.interceptors = append(c.interceptors, interceptors...)
}

func (f CallFunc) intercepted(interceptors []CallInterceptor) CallFunc {
	for _, interceptor := range slices.Backward(interceptors) {
		next := f
		f = func(ctx context.Context, call *Call) error { return interceptor(ctx, call, next) }
	}
	return f
}
