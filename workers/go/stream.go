package orbit

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

const welcomeTimeout = 10 * time.Second

// stream is one Work call and the state that ends with it.
type stream struct {
	call    workerpb.WorkerService_WorkClient
	close   context.CancelFunc
	address string
	opened  time.Time
	limits  limits
	// legacy nodes send no limit headers, do not answer heartbeats and reject unusable error codes.
	legacy   bool
	interval time.Duration
	// silence is counted in heartbeat intervals, so that a suspended process does not blame the node.
	silence, maxSilence time.Duration

	credit       int // slots offered and not yet used
	receipts     []string
	heartbeatDue bool
	outbox       outbox
	sending      bool
}

// openStream sends the hello and returns the node's first message, which holds the welcome.
func openStream(
	ctx context.Context, n nodes, address string, hello *workerpb.RegisterRequest, token grpc.CallOption,
) (_ *stream, _ *workerpb.NodeMessage, failure *RequestError) {
	conn, err := n.dial(address)
	if err != nil {
		return nil, nil, requestError(err, nil)
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { conn.Close() })
	timeout := time.AfterFunc(welcomeTimeout, cancel)
	defer func() {
		if !timeout.Stop() {
			failure = requestError(errors.New("timed out waiting for the node's welcome"), nil)
		}
		if failure != nil {
			cancel()
		}
	}()
	call, err := workerpb.NewWorkerServiceClient(conn).Work(ctx, token)
	if err != nil {
		return nil, nil, requestError(err, nil)
	}
	_ = call.Send(&workerpb.WorkerMessage{Hello: hello}) // Recv returns the reason for a failed Send.
	first, err := call.Recv()
	if err != nil {
		return nil, nil, requestError(err, call.Trailer())
	}
	if !first.GetWelcome().GetAccepted() {
		return nil, nil, requestError(errors.New("the node sent no welcome"), nil)
	}
	header, _ := call.Header() // It precedes the first message.
	message, payload := number(header, "orbit-max-message-bytes"), number(header, "orbit-max-payload-bytes")
	legacy := message == 0
	message = cmp.Or(int(min(first.Welcome.MaxMessageBytes, math.MaxInt32)), message, 4<<20)
	payload = cmp.Or(int(min(first.Welcome.MaxPayloadBytes, math.MaxInt32)), payload, 2<<20)
	interval := cmp.Or(milliseconds(first.Welcome.HeartbeatIntervalMs), 5*time.Second)
	return &stream{
		call: call, close: cancel, address: address, opened: time.Now(),
		limits: newLimits(message, payload), legacy: legacy,
		interval: interval, maxSilence: max(2*interval, milliseconds(first.Welcome.SessionTimeoutMs)/2),
	}, first, nil
}

// number returns a positive header value, or 0.
func number(header metadata.MD, key string) int {
	if values := header.Get(key); len(values) > 0 {
		value, _ := strconv.Atoi(values[0])
		return max(value, 0)
	}
	return 0
}

// milliseconds caps its argument at about 35 years to avoid overflow.
func milliseconds(count uint64) time.Duration {
	return time.Duration(min(count, 1<<40)) * time.Millisecond
}
