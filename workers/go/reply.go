package orbit

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// ReplyOptions configure [Execution.SignalAndWait]. All fields are optional.
type ReplyOptions struct {
	// DedupID makes repeated signals count once, and get the same reply. The default is random.
	DedupID string
	// Start starts the execution first if it does not exist.
	Start *SignalStart
}

// SignalStart describes the execution that a signal starts. Workflow is required.
type SignalStart struct {
	Workflow string
	Input    any
	// Version, Priority and FairnessKey are as in [StartOptions].
	Version     string
	Priority    uint32
	FairnessKey string
}

func (s *SignalStart) message(ctx context.Context, c *Client) (*apipb.SignalStart, error) {
	if s == nil {
		return nil, nil
	}
	input, err := c.payload(ctx, s.Input)
	return &apipb.SignalStart{
		Workflow: s.Workflow, Version: optional(s.Version), Input: input,
		Priority: optional(s.Priority), FairnessKey: optional(s.FairnessKey),
	}, err
}

// SignalUnansweredError reports that the work that could reply to a signal has ended.
type SignalUnansweredError struct {
	Reason string
	// ErrorCode is the code of that work's failure, if it failed.
	ErrorCode string
}

func (e *SignalUnansweredError) Error() string { return "orbit: " + e.Reason }

// ReplyTimeoutError reports that the context ended before the reply. It wraps the context's error.
// The signal may still take effect, so repeat the call only with this DedupID.
type ReplyTimeoutError struct {
	DedupID string
	cause   error
}

func (e *ReplyTimeoutError) Error() string {
	return fmt.Sprintf("orbit: the signal has no reply yet (%v); repeat it with the DedupID %s", e.cause, e.DedupID)
}

func (e *ReplyTimeoutError) Unwrap() error { return e.cause }

// SignalAndWait sends a signal and decodes its reply into target, which may be nil.
// It returns a [SignalUnansweredError] if no reply can follow, and a [ReplyTimeoutError] if ctx ends first.
func (e *Execution) SignalAndWait(ctx context.Context, name string, value, target any, options ReplyOptions) error {
	start, inputErr := options.Start.message(ctx, e.client)
	data, valueErr := e.client.payload(ctx, value)
	if err := errors.Join(inputErr, valueErr); err != nil {
		return err
	}
	dedupID := cmp.Or(options.DedupID, rand.Text())
	response, err := e.sendAndWait(ctx, &apipb.SignalExecutionRequest{
		ExecutionId: e.ID, Signal: name, Payload: data, DedupId: optional(dedupID), Start: start,
	})
	// gRPC can notice the deadline before the context does.
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return &ReplyTimeoutError{DedupID: dedupID, cause: ctx.Err()}
	case err != nil:
		return err
	case response.Status == "unanswered":
		reason := response.GetReason()
		if response.ErrorMessage != nil {
			reason += ": " + response.GetErrorMessage()
		}
		return &SignalUnansweredError{Reason: reason, ErrorCode: response.GetErrorCode()}
	case target == nil:
		return nil
	}
	return e.client.blobs.Load(ctx, response.Reply, target)
}

// SignalAndWait is [Execution.SignalAndWait] with the types of the signal.
func (s ReplySignal[T, R]) SignalAndWait(
	ctx context.Context, execution *Execution, payload T, options ReplyOptions,
) (reply R, err error) {
	if s.declaration == nil {
		return reply, errors.New("orbit: the ReplySignal is a zero value; use orbit.ReplySignalRef")
	}
	err = execution.SignalAndWait(ctx, s.declaration.name, payload, &reply, options)
	return reply, err
}

func (e *Execution) sendAndWait(
	ctx context.Context, signal *apipb.SignalExecutionRequest,
) (*apipb.WaitReplyResponse, error) {
	dedupID := signal.GetDedupId()
	var sent apipb.SignalExecutionResponse
	if err := e.client.call(ctx, apipb.OrbitService_SignalExecution_FullMethodName, signal, &sent); err != nil {
		return nil, err
	}
	for run, seq := sent.Run, sent.Seq; ; {
		request := &apipb.WaitReplyRequest{
			ExecutionId: e.ID, Run: run, Seq: seq, DedupId: optional(dedupID), WaitMs: proto.Uint64(waitMs),
		}
		var response apipb.WaitReplyResponse
		if err := e.client.call(ctx, apipb.OrbitService_WaitReply_FullMethodName, request, &response); err != nil {
			return nil, fmt.Errorf("%w; the signal was sent with the dedup id %s", err, dedupID)
		}
		if response.Status == "replied" || response.Status == "unanswered" {
			return &response, nil
		}
		run, seq = response.Run, response.Seq
		if err := pauseBetweenPolls(ctx); err != nil {
			return nil, err
		}
	}
}
