package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"orbit-sdk/orbit"
)

const (
	requestTimeout   = 15 * time.Second
	maxMessageLength = 2000
	// unavailable is the code of an error that does not come from Orbit.
	unavailable = "UNAVAILABLE"
	notFound    = "NOT_FOUND"
)

// refusals are the errors that the request itself causes. Any other is retried, so a new code loses nothing.
var refusals = []string{
	"INVALID_REQUEST", "INVALID_INPUT", "INVALID_EXECUTION_ID", "INVALID_SIGNAL", "UNKNOWN_SIGNAL",
	"EXECUTION_EXISTS", "EXECUTION_FINISHED", "DEDUP_CONFLICT", "PAYLOAD_TOO_LARGE",
}

// result is the next state of a row, with the error unless it is sent.
type result struct {
	state   string
	code    string
	message string
}

// isOutage reports whether other requests would fail too.
func (r result) isOutage() bool { return r.code == unavailable || r.code == "UNAUTHENTICATED" }

func (r *relay) deliver(ctx context.Context, request request) result {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := r.call(ctx, request)
	if err == nil {
		return result{state: sent}
	}
	outcome := result{pending, unavailable, err.Error()}
	if answer, ok := errors.AsType[*orbit.RequestError](err); ok && answer.Code != "" {
		outcome = result{pending, answer.Code, answer.Message}
	}
	// Another system, or a parent, may be about to start the execution.
	isAbsent := outcome.code == notFound && request.AbsentSeconds >= r.options.notFoundFor.Seconds()
	if isAbsent || slices.Contains(refusals, outcome.code) {
		outcome.state = failed
	}
	outcome.message = storable(outcome.message)
	return outcome
}

func (r *relay) call(ctx context.Context, request request) (err error) {
	payload := json.RawMessage(request.Payload)
	if payload == nil {
		if payload, err = r.outbox.payload(ctx, request.ID); err != nil {
			return err
		}
	}
	if payload == nil {
		return &orbit.RequestError{Code: "INVALID_REQUEST", Message: "the payload is pruned"}
	}
	switch request.Kind {
	case "start":
		_, err = r.client.Start(ctx, request.Workflow, payload, orbit.StartOptions{
			ID: request.ExecutionID, Version: request.Version,
			Priority: request.Priority, FairnessKey: request.FairnessKey,
		})
	case "signal":
		err = r.client.Execution(request.ExecutionID).SignalOnce(ctx, request.Signal, payload, request.DedupID)
	case "signal_key":
		ttl := time.Duration(request.TTLMs) * time.Millisecond
		options := orbit.SignalByKeyOptions{DedupID: request.DedupID, TTL: ttl}
		_, err = r.client.SignalByKey(ctx, request.Workflow, request.Signal, request.CorrelationKey, payload, options)
	default:
		err = &orbit.RequestError{Code: "INVALID_REQUEST", Message: fmt.Sprintf("unknown kind %q", request.Kind)}
	}
	// Postgres accepts some JSON that Go does not, such as 10,000 levels of nesting.
	if cause, ok := errors.AsType[*json.MarshalerError](err); ok {
		return &orbit.RequestError{Code: "INVALID_REQUEST", Message: cause.Unwrap().Error()}
	}
	return err
}

// storable returns text that Postgres accepts. A message can quote a payload, and one bad byte would fail every mark.
func storable(message string) string {
	message = message[:min(len(message), maxMessageLength)]
	return strings.ReplaceAll(strings.ToValidUTF8(message, "\uFFFD"), "\x00", "\uFFFD")
}
