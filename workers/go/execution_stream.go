package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// streamSilence is three missed keepalives. A proxy can answer HTTP/2 pings although the node behind it is gone.
const streamSilence = 45 * time.Second

// StreamOptions configure [Execution.Stream]. All fields are optional.
type StreamOptions struct {
	// Run is the run to begin with. The default is the latest.
	Run int
	// From is the sequence number of the first event.
	From uint64
	// OmitPayloads leaves inputs, outputs and other payloads out of the events.
	OmitPayloads bool
}

// Update is an item of [Execution.Stream]. The fields of other kinds are zero.
type Update struct {
	// Kind is "event", "heartbeat" or "end".
	Kind string
	Run  int
	// Seq is the sequence number of this event, or else of the last one.
	Seq   uint64
	Event Event
	// Unit and Details are the key and latest heartbeat details of a running task. They can repeat after a reconnect.
	Unit    string
	Details json.RawMessage
	// Status is the final status of the execution.
	Status string
}

// Stream yields events and heartbeat details until the execution ends. Leave the loop or cancel ctx to stop it.
// After a broken connection it resumes on any node, and no event is lost or repeated. An error ends the sequence.
func (e *Execution) Stream(ctx context.Context, options StreamOptions) iter.Seq2[Update, error] {
	return e.stream(ctx, options, streamSilence)
}

func (e *Execution) stream(ctx context.Context, options StreamOptions, silence time.Duration) iter.Seq2[Update, error] {
	return func(yield func(Update, error) bool) {
		request := &apipb.StreamExecutionRequest{
			ExecutionId: e.ID, Run: optional(uint32(options.Run)), From: optional(options.From),
			OmitPayloads: options.OmitPayloads,
		}
		reader := &updateReader{ctx: ctx, client: e.client, silence: silence, cancel: func() {}}
		defer func() { reader.cancel() }()
		for {
			var m apipb.ExecutionUpdate
			var event Event
			err := reader.next(request, &m)
			if err == nil && m.Kind == "event" {
				event, err = e.parseEvent(m.Event)
			}
			if err != nil {
				yield(Update{}, err)
				return
			}
			request.Run, request.From = optional(m.Run), optional(m.Seq+1)
			switch m.Kind {
			case "event", "heartbeat", "end":
				update := Update{m.Kind, int(m.Run), m.Seq, event, m.GetUnit(), m.Details, m.GetStatus()}
				if !yield(update, nil) || m.Kind == "end" {
					return
				}
			}
		}
	}
}

// updateReader holds at most one open stream.
type updateReader struct {
	ctx     context.Context
	client  *Client
	silence time.Duration
	stream  grpc.ClientStream
	cancel  context.CancelFunc
	delays  backoff
}

// next reads one message. If there is no stream or it breaks, next opens one with request.
func (r *updateReader) next(request, message proto.Message) error {
	if r.stream != nil {
		timer := time.AfterFunc(r.silence, r.cancel)
		err := r.stream.RecvMsg(message)
		timer.Stop()
		if err == nil {
			r.delays = backoff{}
			return nil
		}
		// The next request reads the token again, which may have been rotated.
		if failure := requestError(err, r.stream.Trailer()); !failure.transient() && failure.Code != "UNAUTHENTICATED" {
			return failure
		}
		select {
		case <-time.After(r.delays.next()):
		case <-r.ctx.Done():
			return r.ctx.Err()
		}
	}
	policy := callPolicy{idempotent: true, timeout: attemptTimeout, openStream: r.open}
	method := apipb.OrbitService_StreamExecution_FullMethodName
	return r.client.send(r.ctx, method, proto.Clone(request), message, policy)
}

// open includes the first message, so that a node that cannot serve the stream causes a failover.
// The stream outlives the context of the attempt.
func (r *updateReader) open(
	attempt context.Context, conn *grpc.ClientConn, call *Call, token grpc.CallOption,
) *RequestError {
	r.cancel()
	md, _ := metadata.FromOutgoingContext(attempt)
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(r.ctx, md))
	defer context.AfterFunc(attempt, cancel)()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/"+call.Method, token)
	r.stream, r.cancel = stream, cancel
	if err != nil {
		return requestError(err, nil)
	}
	if err = stream.SendMsg(call.Request); err == nil || errors.Is(err, io.EOF) {
		err = stream.RecvMsg(call.Response)
	}
	if err != nil {
		return requestError(err, stream.Trailer())
	}
	return nil
}
