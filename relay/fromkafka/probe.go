package fromkafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"orbit-relay/internal/retry"
)

const probeInterval = 2 * time.Second

var errRecreated = errors.New("the topic was deleted and created again; restart the relay to read the new one")

// probeTopic reports what the client would retry in silence, such as a misspelt topic or an unreachable broker.
func (c *consumer) probeTopic(ctx context.Context) {
	var first topicID
	for {
		id, err := c.describeTopic(ctx)
		if ctx.Err() != nil {
			return
		}
		if first == (topicID{}) {
			first = id
		}
		if err == nil && id != first {
			err = errRecreated
		}
		c.status.setProbe(c.options.topic, err)
		retry.Pause(ctx, probeInterval)
	}
}

func (c *consumer) describeTopic(ctx context.Context) (topicID, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaTimeout)
	defer cancel()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &c.options.topic
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return topicID{}, err
	}
	if len(response.Topics) != 1 {
		return topicID{}, fmt.Errorf("the broker has described %d topics instead of one", len(response.Topics))
	}
	return response.Topics[0].TopicID, kerr.ErrorForCode(response.Topics[0].ErrorCode)
}
