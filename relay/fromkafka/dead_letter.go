package fromkafka

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxDeadLetterBytes is so high that the topic's own limit decides.
	maxDeadLetterBytes = 96 << 20
	maxMessageBytes    = 1000
)

func deadLetterOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.ProducerBatchMaxBytes(maxDeadLetterBytes),
		kgo.ProducerLinger(0),
		// An idempotent write could not be cancelled for a rebalance, and after a purge the broker could drop it as a
		// repeat. The price is a possible second copy.
		kgo.DisableIdempotentWrite(),
	}
}

// writeDeadLetter writes one record at a time, because a batch could exceed a limit that each of its records meets.
func (c *consumer) writeDeadLetter(open context.Context, e *entry, refusal result) result {
	if !acquire(open, c.deadLetterSlot) {
		return result{outcome: abandoned}
	}
	defer func() { <-c.deadLetterSlot }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(open), kafkaTimeout)
	defer cancel()
	if err := c.client.ProduceSync(ctx, deadLetter(c.options.deadLetter, e, refusal)).FirstErr(); err != nil {
		// If the topic was created again, the client would keep its old id for ever.
		c.client.PurgeTopicsFromProducing(c.options.deadLetter)
		return result{retried, deadLetterFailed, err.Error()}
	}
	return result{deadLettered, refusal.code, refusal.message}
}

// deadLetter gets a new timestamp, because retention could delete it at once with the old one.
func deadLetter(topic string, e *entry, refusal result) *kgo.Record {
	message := refusal.message[:min(len(refusal.message), maxMessageBytes)]
	reason := []kgo.RecordHeader{
		{Key: "orbit-error-code", Value: []byte(refusal.code)},
		{Key: "orbit-error-message", Value: []byte(strings.ToValidUTF8(message, ""))},
		{Key: "orbit-topic", Value: []byte(e.Topic)},
		{Key: "orbit-partition", Value: []byte(strconv.Itoa(int(e.Partition)))},
		{Key: "orbit-offset", Value: []byte(strconv.FormatInt(e.Offset, 10))},
	}
	// A dead letter that is refused again keeps only its new reason.
	headers := slices.DeleteFunc(slices.Clone(e.Headers), func(old kgo.RecordHeader) bool {
		return slices.ContainsFunc(reason, func(header kgo.RecordHeader) bool { return header.Key == old.Key })
	})
	return &kgo.Record{Topic: topic, Key: e.Key, Value: e.Value, Headers: append(headers, reason...)}
}
