package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"orbit-relay/internal/health"
	"orbit-relay/internal/retry"
	"orbit-relay/internal/throttle"
)

const (
	probeInterval = 2 * time.Second
	probeTimeout  = 10 * time.Second
)

var errRecreated = errors.New("the topic was deleted and created again; restart the relay to use the new one")

// Probe reports what the client would retry in silence, such as a misspelt topic or an unreachable broker.
type Probe struct {
	log  throttle.Log
	isUp atomic.Bool
}

// Run checks the topic until ctx is done.
func (p *Probe) Run(ctx context.Context, client *kgo.Client, topic string) {
	var first [16]byte
	for {
		id, err := describeTopic(ctx, client, topic)
		if ctx.Err() != nil {
			return
		}
		if first == [16]byte{} {
			first = id
		}
		if err == nil && id != first {
			err = errRecreated
		}
		wasUp := p.isUp.Swap(err == nil)
		switch {
		case err == nil && !wasUp:
			p.log.Reset(topic)
			slog.Info("connected to Kafka", "topic", topic)
		case err != nil && p.log.Allow(topic):
			slog.Error("cannot use the topic", "topic", topic, "error", err)
		}
		retry.Pause(ctx, probeInterval)
	}
}

// Ready returns an error unless the last check has succeeded.
func (p *Probe) Ready() error {
	if !p.isUp.Load() {
		return errors.New("the topic cannot be used; see the relay's log")
	}
	return nil
}

// Metric is the result of the last check.
func (p *Probe) Metric() health.Metric {
	return health.Gauge("orbit_relay_kafka_up", "1 if the topic is reachable.", health.Number(p.isUp.Load()))
}

// describeTopic returns the topic's id.
func describeTopic(ctx context.Context, client *kgo.Client, name string) ([16]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return [16]byte{}, err
	}
	if len(response.Topics) != 1 {
		return [16]byte{}, fmt.Errorf("the broker has described %d topics instead of one", len(response.Topics))
	}
	return response.Topics[0].TopicID, kerr.ErrorForCode(response.Topics[0].ErrorCode)
}
