package tokafka

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"orbit-relay/internal/feed"
	"orbit-relay/internal/health"
	"orbit-relay/internal/kafka"
	"orbit-relay/internal/throttle"
	"orbit-relay/internal/web"
)

// slowWrite is the time after which the relay reports a write that the client is still retrying.
const slowWrite = 10 * time.Second

// producerOptions keep the defaults that the guarantees need: all in-sync replicas acknowledge, writes are idempotent,
// so a delayed one cannot land after its successor, and a key has the partition that Java's client would choose.
func producerOptions() []kgo.Opt {
	// An execution's next change waits for this one, so lingering would only add delay.
	return []kgo.Opt{kgo.ProducerLinger(0)}
}

type producer struct {
	client *kgo.Client
	topic  string
	probe  kafka.Probe
	log    throttle.Log
}

// Send never makes a dead letter. All events are small and alike, so a refusal is a fault of the topic's settings.
func (p *producer) Send(ctx context.Context, event feed.Event) feed.Result {
	// The record gets the current time, because retention could delete it at once with that of an old change.
	record := &kgo.Record{
		Topic:   p.topic,
		Key:     []byte(event.ExecutionID),
		Value:   event.JSON,
		Headers: []kgo.RecordHeader{{Key: "content-type", Value: []byte(feed.ContentType)}},
	}
	// An idempotent write that is in flight ignores its context.
	done := make(chan error, 1)
	p.client.Produce(ctx, record, func(_ *kgo.Record, err error) { done <- err })
	for {
		select {
		case err := <-done:
			return classify(err)
		case <-ctx.Done():
			return classify(ctx.Err())
		case <-time.After(slowWrite):
			if p.log.Allow("slow") {
				slog.Warn("Kafka has not acknowledged a change yet; check the brokers and min.insync.replicas")
			}
		}
	}
}

func classify(err error) feed.Result {
	failure, isFromKafka := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return feed.Result{Outcome: feed.Sent}
	case !isFromKafka:
		return feed.Result{Outcome: feed.Retried, Code: web.Unavailable, Message: err.Error()}
	case failure.Retriable:
		return feed.Result{Outcome: feed.Retried, Code: failure.Message, Message: err.Error()}
	}
	return feed.Result{Outcome: feed.Refused, Code: failure.Message, Message: err.Error()}
}

func (p *producer) Ready() error { return p.probe.Ready() }

func (p *producer) Metrics(context.Context) []health.Metric { return []health.Metric{p.probe.Metric()} }
