package orbit

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// SignalByKeyOptions configure [Client.SignalByKey]. All fields are optional.
type SignalByKeyOptions struct {
	// DedupID makes repeated signals with the same key and name count once. The default is random.
	DedupID string
	// TTL is the time for which the signal is kept if nothing waits for it. The default is 7 days.
	TTL time.Duration
}

// KeyedSignal is a committed keyed signal.
type KeyedSignal struct {
	// State is kept, delivering, delivered, expired or rejected.
	State string
	// Duplicate is true if an earlier request had the same DedupID, including an attempt whose response was lost.
	Duplicate bool
	// ExecutionID is the receiving execution, if there is one yet.
	ExecutionID string
	// ExpiresAt is the time at which the signal expires if nothing waits for it.
	ExpiresAt time.Time
}

// SignalByKey sends a signal to the wait that has this correlation key. An early signal is kept until there is one.
// It is delivered once, even if the client has to retry. A nil value means {}.
func (c *Client) SignalByKey(
	ctx context.Context, workflow, signal, key string, value any, options SignalByKeyOptions,
) (KeyedSignal, error) {
	data, err := c.payload(ctx, value)
	if err != nil {
		return KeyedSignal{}, err
	}
	request := &apipb.SignalByKeyRequest{
		Workflow: workflow, Signal: signal, Key: key, Payload: data,
		DedupId: optional(cmp.Or(options.DedupID, rand.Text())),
	}
	if options.TTL != 0 {
		request.TtlMs = optional(uint64(max(options.TTL.Milliseconds(), 1)))
	}
	var sent apipb.SignalByKeyResponse
	err = c.call(ctx, apipb.OrbitService_SignalByKey_FullMethodName, request, &sent)
	return KeyedSignal{sent.State, sent.Duplicate, sent.GetExecutionId(), toTime(sent.ExpiresAtMs)}, err
}
