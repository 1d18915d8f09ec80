package orbit

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// RequestError reports that a node refused a request or could not be reached.
type RequestError struct {
	// Code is Orbit's error code, such as WORKFLOW_NOT_FOUND. It is empty if no node answered.
	Code    string
	Message string

	status     codes.Code
	retryAfter time.Duration
	unsent     bool
}

func (e *RequestError) Error() string {
	if e.Code == "" {
		return fmt.Sprintf("orbit: %s: %s", e.status, e.Message)
	}
	return fmt.Sprintf("orbit: %s: %s", e.Code, e.Message)
}

func requestError(err error, trailer metadata.MD) *RequestError {
	s := status.Convert(err)
	e := &RequestError{Message: s.Message(), status: s.Code()}
	if code := trailer.Get("orbit-error-code"); len(code) > 0 {
		e.Code = code[0]
	}
	if e.Code == "METHOD_NOT_ALLOWED" {
		e.Message += "; the node is too old for this call, so upgrade it"
	}
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			e.retryAfter = info.GetRetryDelay().AsDuration()
		}
	}
	return e
}

// transient reports whether the same request may succeed later or on another node.
func (e *RequestError) transient() bool {
	if e.Code == "" { // The network or a proxy failed, whatever the status.
		return true
	}
	switch e.status {
	case codes.Unavailable, codes.Unknown, codes.Internal, codes.ResourceExhausted,
		codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		return true
	}
	return false
}

func (e *RequestError) hadNoEffect() bool {
	return e.unsent || e.Code == "NO_LEADER" || e.Code == "OVERLOADED"
}

// namingProxy adds the proxy that gRPC uses for address to a connection error. It omits the proxy's credentials.
func (e *RequestError) namingProxy(address string) *RequestError {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	if e.Code == "" && proxy != nil {
		e.Message += fmt.Sprintf(" (through the proxy %s, from HTTPS_PROXY)", proxy.Host)
	}
	return e
}

// ExecutionError reports that an execution ended without completing.
type ExecutionError struct {
	ExecutionID string
	// Status is FAILED, CANCELLED or TIMED_OUT.
	Status string
	// Code is the execution's error code, or its status if it has none.
	Code    string
	Message string
	Details json.RawMessage
}

func (e *ExecutionError) Error() string {
	return fmt.Sprintf("orbit: execution %s ended with %s: %s", e.ExecutionID, e.Code, e.Message)
}
