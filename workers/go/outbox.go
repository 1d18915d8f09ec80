package orbit

import (
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

// limits are the largest sizes in bytes that a node accepts.
type limits struct{ message, payload, text int }

// newLimits leaves room for a token, an error code and an error message beside a payload.
func newLimits(message, payload int) limits {
	text := min(8<<10, message/8)
	return limits{message, min(payload, message-2*text), text}
}

// result is a handler's serialised output, its failure, or a deferral.
type result struct {
	output   []byte
	failure  *Failure
	deferred bool // ignored after a failure
}

// within replaces an oversized output with a failure.
func (r result) within(l limits) result {
	if len(r.output) <= l.payload {
		return r
	}
	err := fmt.Errorf("the output has %d bytes; the limit is %d", len(r.output), l.payload)
	return result{failure: Fail("OUTPUT_TOO_LARGE", err).Final().Unknown()}
}

func (r result) message(token string, l limits) *workerpb.Result {
	if r.failure == nil && r.deferred {
		return &workerpb.Result{Result: &workerpb.Result_Defer{Defer: &workerpb.DeferRequest{Token: token}}}
	}
	if r.failure == nil {
		complete := &workerpb.CompleteRequest{Token: token, Output: r.output}
		return &workerpb.Result{Result: &workerpb.Result_Complete{Complete: complete}}
	}
	text := r.failure.Message
	details, _ := r.failure.Details.(json.RawMessage)
	if len(details) > l.payload {
		text += fmt.Sprintf(" (details dropped: %d bytes; the limit is %d)", len(details), l.payload)
		details = nil
	}
	fail := &workerpb.FailRequest{
		Token: token, ErrorCode: truncate(r.failure.Code, 256), ErrorMessage: truncate(text, l.text), Details: details,
		Retryable: proto.Bool(!r.failure.NonRetryable), Unknown: proto.Bool(r.failure.OutcomeUnknown),
	}
	if ms := r.failure.retryAfter.Milliseconds(); ms > 0 {
		fail.RetryAfterMs = proto.Uint64(uint64(ms))
	}
	return &workerpb.Result{Result: &workerpb.Result_Fail{Fail: fail}}
}

// truncate also replaces invalid UTF-8, which protobuf refuses to encode.
func truncate(text string, size int) string {
	return strings.ToValidUTF8(text[:min(len(text), size)], "?")
}

// outbox is a queue of results, task heartbeats and function updates, each wrapped in its own message.
type outbox []*workerpb.WorkerMessage

// fill moves entries into message, in order, while they fit. An empty message always takes one.
func (o *outbox) fill(message *workerpb.WorkerMessage, limit int) (size int) {
	size = proto.Size(message)
	for len(*o) > 0 {
		entry := (*o)[0]
		grown := size + proto.Size(entry)
		if size > 0 && grown > limit {
			break
		}
		size = grown
		message.Results = append(message.Results, entry.Results...)
		message.TaskHeartbeats = append(message.TaskHeartbeats, entry.TaskHeartbeats...)
		message.FunctionUpdates = append(message.FunctionUpdates, entry.FunctionUpdates...)
		(*o)[0] = nil
		*o = (*o)[1:]
	}
	return size
}
