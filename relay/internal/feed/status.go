package feed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"orbit-relay/internal/health"
	"orbit-relay/internal/throttle"
)

// status is the relay's connection state and counters. It logs their changes.
type status struct {
	target Target
	log    throttle.Log
	// readLog has a subject for each node, so that the error of one does not hide that of another.
	readLog throttle.Log
	// isFeedUp implies a saved cursor, so every change after the first readiness is sent.
	isFeedUp atomic.Bool

	mutex             sync.Mutex
	attempts          map[Outcome]int
	unavailableShards int
	// pending has the times of the page's unfinished changes, by id.
	pending map[string]time.Time
}

func newStatus(target Target) *status {
	attempts := map[Outcome]int{Sent: 0, DeadLettered: 0, Retried: 0, Refused: 0}
	return &status{target: target, attempts: attempts, pending: map[string]time.Time{}}
}

func (s *status) pageRead(p *page, hasSavedCursor bool) {
	if hasSavedCursor {
		s.setFeedUp()
	}
	if len(p.UnavailableShards) > 0 && s.log.Allow("shards") {
		slog.Warn("some shards are unavailable; their changes will follow", "shards", p.UnavailableShards)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.unavailableShards = len(p.UnavailableShards)
	for _, event := range p.events {
		s.pending[event.ID] = event.Time
	}
}

func (s *status) setFeedUp() {
	if !s.isFeedUp.Swap(true) {
		s.readLog = throttle.Log{}
		slog.Info("reading the feed")
	}
}

func (s *status) readFailed(node string, err error) {
	s.isFeedUp.Store(false)
	if s.readLog.Allow(node) {
		slog.Error("cannot read the feed; retrying", "node", node, "error", err)
	}
}

func (s *status) count(event Event, r Result) {
	s.mutex.Lock()
	s.attempts[r.Outcome]++
	if r.Outcome == Sent || r.Outcome == DeadLettered {
		delete(s.pending, event.ID)
	}
	s.mutex.Unlock()
	// A target chooses its codes, so they are no bounded set of subjects.
	if r.Outcome == Sent || !s.log.Allow(string(r.Outcome)) {
		return
	}
	details := []any{"id", event.ID, "execution_id", event.ExecutionID, "code", r.Code, "error", r.Message}
	switch r.Outcome {
	case Retried:
		slog.Warn("a change will be retried", details...)
	case Refused:
		slog.Error("a change is refused, and holds up the feed until it is accepted", details...)
	case DeadLettered:
		slog.Error("a change is refused; see the dead-letter file", details...)
	}
}

// Ready ignores failed deliveries: they show in the metrics, and replacing the relay would not cure them.
func (s *status) Ready() error {
	if !s.isFeedUp.Load() {
		return errors.New("the feed is not being read; see the relay's log")
	}
	return s.target.Ready()
}

// Metrics includes those of the target.
func (s *status) Metrics(ctx context.Context) []health.Metric {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	attempts := map[string]float64{}
	for outcome, count := range s.attempts {
		attempts[fmt.Sprintf("{result=%q}", outcome)] = float64(count)
	}
	var oldestAge time.Duration
	for _, at := range s.pending {
		oldestAge = max(oldestAge, time.Since(at))
	}
	return append([]health.Metric{
		{Name: "orbit_relay_changes_total", Type: "counter", Help: "Attempts to deliver a change.", Samples: attempts},
		health.Gauge("orbit_relay_pending_changes", "Read changes that are not finished.", float64(len(s.pending))),
		health.Gauge("orbit_relay_oldest_pending_age_seconds", "Age of the oldest such change.", oldestAge.Seconds()),
		health.Gauge("orbit_relay_unavailable_shards", "Shards the last page lacks.", float64(s.unavailableShards)),
		health.Gauge("orbit_relay_feed_up", "1 if the last read has succeeded.", health.Number(s.isFeedUp.Load())),
	}, s.target.Metrics(ctx)...)
}
