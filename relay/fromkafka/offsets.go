package fromkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// earliestTimestamp asks ListOffsets for the start of the log.
	earliestTimestamp = -2
	noEpoch           = -1
)

type startOffsets = map[string]map[int32]kgo.Offset

// commitFirstOffsets commits the start of the log for each new partition that has no commit. Without a commit, the
// next owner could not tell that Kafka has deleted unread records. After an error, the client joins the group again.
func (c *consumer) commitFirstOffsets(ctx context.Context, offsets startOffsets) (startOffsets, error) {
	topic := c.options.topic
	var ids []int32
	for id, offset := range offsets[topic] {
		if offset.EpochOffset().Offset < 0 {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return offsets, nil
	}
	starts, err := c.logStarts(ctx, ids)
	if err == nil {
		err = c.commit(ctx, starts)
	}
	if err != nil {
		return nil, fmt.Errorf("committing the first offsets: %w", err)
	}
	for id, start := range starts {
		offsets[topic][id] = kgo.NoResetOffset().At(start.Offset)
		if start.Offset > 0 {
			slog.Warn("the group has no offset; starting at the oldest record that Kafka has kept",
				"partition", id, "offset", start.Offset)
		}
	}
	return offsets, nil
}

func (c *consumer) logStarts(ctx context.Context, ids []int32) (map[int32]kgo.EpochOffset, error) {
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = c.options.topic
	for _, id := range ids {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = id
		partition.Timestamp = earliestTimestamp
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	starts := map[int32]kgo.EpochOffset{}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return nil, err
			}
			starts[partition.Partition] = kgo.EpochOffset{Epoch: noEpoch, Offset: partition.Offset}
		}
	}
	return starts, nil
}

func (c *consumer) commit(ctx context.Context, offsets map[int32]kgo.EpochOffset) (failure error) {
	onDone := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		if failure = err; err != nil {
			return
		}
		for _, topic := range response.Topics {
			for _, partition := range topic.Partitions {
				failure = errors.Join(failure, kerr.ErrorForCode(partition.ErrorCode))
			}
		}
	}
	c.client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{c.options.topic: offsets}, onDone)
	return failure
}
