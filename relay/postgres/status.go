package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"

	"orbit-relay/internal/health"
	"orbit-relay/internal/throttle"
)

type role string

const (
	disconnected role = "disconnected"
	standby      role = "standby"
	leader       role = "leader"
)

var errDisconnected = errors.New("the database is not usable; see the relay's log")

// status is the relay's role and counters. It logs their changes.
type status struct {
	outbox outbox
	log    throttle.Log

	mutex    sync.Mutex
	role     role
	requests map[string]float64
}

func newStatus(o outbox) *status {
	s := &status{outbox: o, role: disconnected, requests: map[string]float64{}}
	for _, kind := range []string{"start", "signal", "signal_key"} {
		for _, state := range []string{sent, failed, pending} {
			s.requests[labels(kind, state)] = 0
		}
	}
	return s
}

func labels(kind, state string) string {
	if state == pending {
		state = "retried"
	}
	return fmt.Sprintf("{kind=%q,result=%q}", kind, state)
}

func (s *status) setRole(next role) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.role != next {
		s.role = next
		s.log.Reset(string(disconnected))
		slog.Info("connected to the database", "role", next)
	}
}

func (s *status) setDisconnected(err error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.role = disconnected
	if s.log.Allow(string(disconnected)) {
		slog.Error("cannot use the database; retrying", "error", err)
	}
}

func (s *status) count(request request, r result) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.requests[labels(request.Kind, r.state)]++
	if r.state == sent || !s.log.Allow(r.state+r.code) {
		return
	}
	// Orbit's message can quote the payload, so it stays in the table.
	details := []any{"id", request.ID, "kind", request.Kind, "code", r.code}
	if r.code == unavailable {
		details = append(details, "error", r.message)
	}
	if r.state == failed {
		slog.Error("Orbit has refused a request; see orbit.outbox", details...)
	} else {
		slog.Warn("a request will be retried; see orbit.outbox", details...)
	}
}

// Ready ignores Orbit: an outage shows in the backlog, and replacing the relay would not end it.
func (s *status) Ready() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.role == disconnected {
		return errDisconnected
	}
	return nil
}

// Metrics reads the backlog from the table, so that a standby also shows a leader that is stuck.
func (s *status) Metrics(ctx context.Context) []health.Metric {
	b, err := s.outbox.backlog(ctx)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	requests := maps.Clone(s.requests)
	metrics := []health.Metric{
		{Name: "orbit_relay_requests_total", Type: "counter", Help: "Requests to Orbit.", Samples: requests},
		health.Gauge("orbit_relay_leader", "1 if this relay delivers.", health.Number(s.role == leader)),
		health.Gauge("orbit_relay_database_up", "1 if the outbox can be read.", health.Number(err == nil)),
	}
	if err != nil {
		return metrics
	}
	return append(metrics,
		health.Gauge("orbit_relay_pending_requests", "Rows that wait for delivery.", b.pending),
		health.Gauge("orbit_relay_failed_requests", "Rows that Orbit has refused.", b.failed),
		health.Gauge("orbit_relay_oldest_pending_age_seconds", "Age of the oldest waiting row.", b.oldestAgeSeconds),
	)
}
