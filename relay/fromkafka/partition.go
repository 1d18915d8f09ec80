package fromkafka

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"orbit-relay/internal/retry"
)

// stopReason is a label of the metric of stopped partitions.
type stopReason string

const (
	recordRefused stopReason = "record_refused"
	recordsLost   stopReason = "records_lost"
	noTopicID     stopReason = "no_topic_id"
)

// remedies is the log's message for each reason.
var remedies = map[stopReason]string{
	recordRefused: "a record is refused; see `orbit webhook deliveries`, then correct the webhook or use --dead-letter",
	recordsLost:   "Kafka no longer has the group's next record; stop the relays, and reset the group's offset",
	noTopicID:     "the broker sends no topic id; use Kafka 3.1 or later",
}

// partition is one assignment of a partition to this relay. Its senders are goroutines that end when no record is
// ready. A record that awaits a retry occupies none, so it holds up only its key.
type partition struct {
	consumer *consumer
	id       int32
	// open is done once no further request may begin.
	open    context.Context
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mutex       sync.Mutex
	window      *window
	senderCount int
	isPaused    bool
	stopped     stopReason
}

func newPartition(c *consumer, id int32) *partition {
	open, cancel := context.WithCancel(context.Background())
	return &partition{consumer: c, id: id, open: open, cancel: cancel, window: newWindow()}
}

func (p *partition) add(topic topicID, records []*kgo.Record) {
	if topic == (topicID{}) {
		p.stopFetching(noTopicID, errors.New("delivery ids need the topic's id"))
		return
	}
	p.change(func() {
		if p.stopped != "" {
			return
		}
		for _, record := range records {
			p.window.add(&entry{Record: record, topicID: topic})
		}
	})
}

// stopFetching lets the records that are already here finish.
func (p *partition) stopFetching(reason stopReason, cause error) {
	p.change(func() {
		if p.stopped == "" {
			p.stopped = reason
			logStop(reason, "partition", p.id, "error", cause)
		}
	})
}

// close lets the requests in flight finish, and begins no others. Then senders.Wait may be called.
func (p *partition) close() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.cancel()
}

// change runs update under the mutex. Then it adjusts the fetching and the senders to the new state.
func (p *partition) change(update func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	update()
	if p.open.Err() != nil {
		return
	}
	p.setPaused(p.stopped != "" || p.window.isFull())
	for p.senderCount < p.consumer.options.concurrency {
		e := p.window.take()
		if e == nil {
			return
		}
		p.senderCount++
		p.senders.Go(func() { p.send(e) })
	}
}

func (p *partition) setPaused(isPaused bool) {
	if isPaused == p.isPaused {
		return
	}
	p.isPaused = isPaused
	own := map[string][]int32{p.consumer.options.topic: {p.id}}
	if isPaused {
		p.consumer.client.PauseFetchPartitions(own)
	} else {
		p.consumer.client.ResumeFetchPartitions(own)
	}
}

func (p *partition) send(e *entry) {
	for e != nil {
		r := p.consumer.deliver(p.open, e)
		p.change(func() {
			p.apply(e, r)
			e = nil
			if p.open.Err() == nil {
				e = p.window.take()
			}
			if e == nil {
				p.senderCount--
			}
		})
	}
}

// apply needs the mutex.
func (p *partition) apply(e *entry, r result) {
	switch r.outcome {
	case abandoned:
	case retried:
		time.AfterFunc(retry.Delay(e.attempts), func() { p.change(func() { p.window.putBack(e) }) })
		e.attempts++
	case refused:
		if e.Offset < p.window.end {
			logStop(recordRefused, r.details(e)...)
		}
		p.window.endAt(e)
		if p.stopped == "" {
			p.stopped = recordRefused
		}
	case sent, duplicate, filtered, skipped, deadLettered, marker:
		if last := p.window.finish(e); last != nil {
			next := kgo.EpochOffset{Epoch: last.LeaderEpoch, Offset: last.Offset + 1}
			p.consumer.client.MarkCommitOffsets(map[string]map[int32]kgo.EpochOffset{last.Topic: {p.id: next}})
		}
	}
}

// backlog is the state of a partition for the metrics.
type backlog struct {
	stopped   stopReason
	records   int
	oldestAge time.Duration
}

func (p *partition) backlog() backlog {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	b := backlog{stopped: p.stopped, records: p.window.unfinished}
	// A record without a timestamp has a negative one.
	if entries := p.window.entries; len(entries) > 0 && entries[0].Timestamp.UnixMilli() > 0 {
		b.oldestAge = time.Since(entries[0].Timestamp)
	}
	return b
}
