package fromkafka

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"orbit-relay/internal/web"
)

const (
	commitInterval       = time.Second
	maxHeartbeatInterval = 3 * time.Second
	// fetchWait bounds the delay of a resumed partition, which must wait for the fetch that is under way.
	fetchWait = 500 * time.Millisecond
	// kafkaTimeout bounds each call that the relay waits for.
	kafkaTimeout = 10 * time.Second
)

// consumer is one member of the group.
type consumer struct {
	options *options
	webhook *web.Webhook
	status  *status
	// slots has an element for each request in flight.
	slots chan struct{}
	// deadLetterSlot has an element while a dead letter is being written.
	deadLetterSlot chan struct{}

	// client is set under the mutex, which the group's callbacks take first.
	client     *kgo.Client
	mutex      sync.Mutex
	partitions map[int32]*partition
}

func newConsumer(o *options, hook *web.Webhook) *consumer {
	return &consumer{
		options:        o,
		webhook:        hook,
		status:         newStatus(),
		slots:          make(chan struct{}, o.concurrency),
		deadLetterSlot: make(chan struct{}, 1),
		partitions:     map[int32]*partition{},
	}
}

func (c *consumer) connect() (err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.client, err = c.options.kafka.Client(append(deadLetterOptions(),
		kgo.ConsumeTopics(c.options.topic),
		kgo.ConsumerGroup(c.options.group),
		kgo.SessionTimeout(c.options.sessionTimeout),
		kgo.HeartbeatInterval(min(c.options.sessionTimeout/10, maxHeartbeatInterval)),
		kgo.FetchMaxWait(fetchWait),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		// The commit must pass the marker that ends a transaction. Otherwise its expiry would look like lost records.
		kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.AdjustFetchOffsetsFn(c.commitFirstOffsets),
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(commitInterval),
		// No partition changes its owner between a poll and the hand-over of its records.
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(c.onAssigned),
		kgo.OnPartitionsRevoked(c.onRevoked),
		kgo.OnPartitionsLost(c.onLost),
	)...)
	return err
}

func (c *consumer) run(ctx context.Context) error {
	if err := c.connect(); err != nil {
		return err
	}
	defer c.leave()
	go c.status.probe.Run(ctx, c.client, c.options.topic)
	for ctx.Err() == nil {
		c.client.PollFetches(ctx).EachTopic(func(topic kgo.FetchTopic) {
			for _, fetched := range topic.Partitions {
				c.accept(topic.TopicID, fetched)
			}
		})
		c.client.AllowRebalance()
	}
	return nil
}

// accept hands the result of a fetch to its partition. It never waits for Orbit.
func (c *consumer) accept(topic topicID, fetched kgo.FetchPartition) {
	c.mutex.Lock()
	p := c.partitions[fetched.Partition]
	c.mutex.Unlock()
	if p != nil && len(fetched.Records) > 0 {
		p.add(topic, fetched.Records)
	}
	_, isTruncated := errors.AsType[*kgo.ErrDataLoss](fetched.Err)
	switch {
	case fetched.Err == nil || errors.Is(fetched.Err, context.Canceled):
	case p != nil && (isTruncated || errors.Is(fetched.Err, kerr.OffsetOutOfRange)):
		p.stopFetching(recordsLost, fetched.Err)
	default:
		c.status.fetchFailed(fetched.Partition, fetched.Err)
	}
}

func (c *consumer) onAssigned(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.status.isMember.Store(true)
	ids := assigned[c.options.topic]
	for _, id := range ids {
		c.partitions[id] = newPartition(c, id)
	}
	if len(ids) > 0 {
		slog.Info("reading partitions", "topic", c.options.topic, "partitions", ids)
	}
}

func (c *consumer) onRevoked(ctx context.Context, client *kgo.Client, revoked map[string][]int32) {
	c.release(revoked[c.options.topic])
	ctx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	if err := client.CommitMarkedOffsets(ctx); err != nil {
		slog.Warn("cannot commit the offsets; some records will be sent again", "error", err)
	}
}

// onLost cannot commit, because the partitions may already have another owner.
func (c *consumer) onLost(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	c.status.isMember.Store(false)
	c.release(lost[c.options.topic])
}

// release returns when the partitions have no request in flight.
func (c *consumer) release(ids []int32) {
	var released []*partition
	c.mutex.Lock()
	for _, id := range ids {
		if p := c.partitions[id]; p != nil {
			p.close()
			released = append(released, p)
			delete(c.partitions, id)
		}
	}
	c.mutex.Unlock()
	if len(released) == 0 {
		return
	}
	slog.Info("releasing partitions", "topic", c.options.topic, "partitions", ids)
	for _, p := range released {
		p.senders.Wait()
	}
	// A pause would outlast the assignment.
	c.client.ResumeFetchPartitions(map[string][]int32{c.options.topic: ids})
}

// leave revokes all partitions, and lets the other relays take them at once.
func (c *consumer) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), web.RequestTimeout+2*kafkaTimeout)
	defer cancel()
	if err := c.client.LeaveGroupContext(ctx); err != nil {
		slog.Warn("cannot leave the group; Kafka will wait for the session timeout", "error", err)
		return
	}
	c.client.Close()
}
