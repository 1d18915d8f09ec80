package fromkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"orbit-relay/internal/health"
	"orbit-relay/internal/kafka"
	"orbit-relay/internal/throttle"
)

// loggedMessages are the codes whose messages never quote a record.
var loggedMessages = []string{
	unavailable, emptyValue, headersTooLarge, deadLetterFailed, "UNAUTHENTICATED", "WEBHOOK_NOT_FOUND",
}

// status is the relay's connection state and counters. It logs their changes.
type status struct {
	log      throttle.Log
	probe    kafka.Probe
	isMember atomic.Bool
	records  map[outcome]*atomic.Int64
}

func newStatus() *status {
	s := &status{records: map[outcome]*atomic.Int64{}}
	for _, o := range []outcome{sent, duplicate, filtered, skipped, deadLettered, refused, retried} {
		s.records[o] = &atomic.Int64{}
	}
	return s
}

// count returns its argument.
func (s *status) count(e *entry, r result) result {
	if counter := s.records[r.outcome]; counter != nil {
		counter.Add(1)
	}
	switch {
	case r.outcome == retried && s.log.Allow(string(retried)+r.code):
		slog.Warn("a record will be retried", r.details(e)...)
	case r.outcome == deadLettered && s.log.Allow(string(deadLettered)+r.code):
		slog.Error("a record is refused; see the dead-letter topic", r.details(e)...)
	}
	return r
}

// details describe a failure for the log, without the record's key, headers or value.
func (r result) details(e *entry) []any {
	details := []any{"partition", e.Partition, "offset", e.Offset, "code", r.code}
	if slices.Contains(loggedMessages, r.code) {
		details = append(details, "error", r.message)
	}
	return details
}

func logStop(reason stopReason, details ...any) {
	slog.Error("a partition has stopped: "+remedies[reason], details...)
}

func (s *status) fetchFailed(partition int32, err error) {
	if s.log.Allow("fetch") {
		slog.Error("cannot fetch from Kafka", "partition", partition, "error", err)
	}
}

// Ready ignores Orbit and stopped partitions: both show in the metrics, and replacing the relay would cure neither.
func (c *consumer) Ready() error {
	if err := c.status.probe.Ready(); err != nil {
		return err
	}
	if !c.status.isMember.Load() {
		return errors.New("the relay is not a member of its group; see its log")
	}
	return nil
}

// Metrics covers the partitions of this relay only.
func (c *consumer) Metrics(context.Context) []health.Metric {
	records := map[string]float64{}
	for o, counter := range c.status.records {
		records[fmt.Sprintf("{result=%q}", o)] = float64(counter.Load())
	}
	label := func(reason stopReason) string { return fmt.Sprintf("{reason=%q}", reason) }
	stopped := map[string]float64{}
	for reason := range remedies {
		stopped[label(reason)] = 0
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	pending := 0
	var oldestAge time.Duration
	for _, p := range c.partitions {
		b := p.backlog()
		pending += b.records
		oldestAge = max(oldestAge, b.oldestAge)
		if b.stopped != "" {
			stopped[label(b.stopped)]++
		}
	}
	return []health.Metric{
		{Name: "orbit_relay_records_total", Type: "counter", Help: "Attempts to deliver a record.", Samples: records},
		{Name: "orbit_relay_stopped_partitions", Type: "gauge", Help: "Stopped partitions.", Samples: stopped},
		health.Gauge("orbit_relay_assigned_partitions", "Partitions of this relay.", float64(len(c.partitions))),
		health.Gauge("orbit_relay_pending_records", "Fetched records that are not finished.", float64(pending)),
		health.Gauge("orbit_relay_oldest_pending_age_seconds", "Age of the oldest such record.", oldestAge.Seconds()),
		c.status.probe.Metric(),
	}
}
