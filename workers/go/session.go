package orbit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

// taskHeartbeatPoll is the interval at which running tasks are checked for new heartbeats.
const taskHeartbeatPoll = 50 * time.Millisecond

// session is the event loop of a running worker. Other goroutines change it only through post.
type session struct {
	WorkerOptions
	handlers     map[contract]rawHandler
	interceptors []TaskInterceptor
	nodes        nodes
	client       *Client // requests completion tokens, and connects on first use
	ctx          context.Context
	cancel       context.CancelFunc
	events       chan func()

	id           string
	held         map[string]*delivery   // by token, until the result is acknowledged
	byKey        map[string][]*delivery // unfinished tasks by idempotency key; only the first runs
	running      int                    // tasks that take a slot, including those that wait in byKey
	stopping     bool
	shuttingDown chan struct{}
	refusal      error
	functions    *functionHost
	executing    int         // handlers that have started and not returned
	backlog      []*delivery // handlers that wait for a slot, which an inline step has borrowed

	stream     *stream // nil while disconnected
	heartbeats *time.Ticker
	dialer     dialer
}

func (s *session) post(event func()) {
	select {
	case s.events <- event:
	case <-s.ctx.Done():
	}
}

func (s *session) after(delay time.Duration, event func()) {
	time.AfterFunc(delay, func() { s.post(event) })
}

func (s *session) run(stop <-chan struct{}) error {
	s.heartbeats = time.NewTicker(time.Hour) // The welcome sets the interval.
	defer s.heartbeats.Stop()
	poll := time.NewTicker(taskHeartbeatPoll)
	defer poll.Stop()
	var grace <-chan time.Time
	s.dial()
	for s.refusal == nil && (!s.stopping || len(s.held) > 0) {
		select {
		case event := <-s.events:
			event()
			for range len(s.events) { // Events that are ready together share a message.
				(<-s.events)()
			}
		case <-s.heartbeats.C:
			s.heartbeat()
		case <-poll.C:
			s.queueTaskHeartbeats()
			s.functions.sweep()
		case <-stop:
			s.Logger.Info("orbit: shutting down", "tasks", len(s.held))
			s.beginShutdown()
			stop, grace = nil, time.After(s.Grace)
		case <-grace:
			s.Logger.Warn("orbit: grace period over; unfinished tasks will be redelivered", "tasks", len(s.held))
			s.end()
			return nil
		}
		s.functions.advance()
		s.flush()
	}
	s.end()
	return s.refusal
}

func (s *session) tokens() []string { return slices.Collect(maps.Keys(s.held)) }

func (s *session) heartbeat() {
	st := s.stream
	if st == nil {
		return
	}
	if !st.legacy && st.silence >= st.maxSilence {
		s.disconnected(st, requestError(errors.New("the node does not answer heartbeats"), nil))
		return
	}
	st.silence += st.interval
	st.heartbeatDue = true
}

func (s *session) receive(st *stream, message *workerpb.NodeMessage) {
	if st != s.stream {
		return
	}
	st.silence = 0
	if message.Warning != nil {
		s.Logger.Warn("orbit: the node warns", "warning", *message.Warning)
	}
	for _, task := range message.Tasks {
		s.accept(task)
	}
	for _, response := range message.FunctionResponses {
		s.functions.onResponse(response)
	}
	for _, ack := range message.Acks {
		s.acknowledged(ack)
	}
	for _, token := range message.Cancel {
		if d := s.held[token]; d != nil {
			d.cancelByNode()
		}
	}
	if message.Drain {
		// This stream stays in use until another one is open.
		s.Logger.Info("orbit: the node is draining", "address", st.address)
		s.redial(0)
	}
}

// flush sends the next message, unless one is still being written. Receipts and heartbeats overtake results.
func (s *session) flush() {
	st := s.stream
	if st == nil || st.sending {
		return
	}
	message := &workerpb.WorkerMessage{Receipts: st.receipts}
	free := s.Slots + s.functions.extraOffers() - s.running - st.credit
	if free > 0 && !s.stopping && !s.dialer.active {
		message.Slots = uint32(free)
		st.credit += free
	}
	if st.heartbeatDue {
		message.Heartbeat = &workerpb.Tokens{Tokens: s.tokens()}
	}
	st.receipts, st.heartbeatDue = nil, false
	if st.outbox.fill(message, st.limits.message) == 0 {
		return
	}
	st.sending = true
	go func() {
		if st.call.Send(message) == nil { // The reader reports a broken stream.
			s.post(func() { st.sending = false })
		}
	}()
}
