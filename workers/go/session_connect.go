package orbit

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

const (
	// stableAfter is the age at which a connection resets the backoff.
	stableAfter = 30 * time.Second
	// warnAfterFailures amounts to about a minute, which is longer than a node's restart.
	warnAfterFailures = 20
	unregisterTimeout = 5 * time.Second
)

// dialer is the reconnect state of a session.
type dialer struct {
	node      int
	backoff   backoff
	failures  int
	scheduled bool
	active    bool
}

func (s *session) hello() *workerpb.RegisterRequest {
	hello := &workerpb.RegisterRequest{
		WorkerId: s.ID, Runtime: "go", Sdk: proto.String("orbit-sdk-go/" + Version),
		Slots: proto.Uint32(uint32(s.Slots)), Tokens: s.tokens(), WorkerSessionId: optional(s.id),
	}
	for c := range s.handlers {
		hello.Contracts = append(hello.Contracts, &workerpb.TaskContract{TaskName: c.name, ContractVersion: c.version})
	}
	return hello
}

func (s *session) dial() {
	s.dialer.scheduled, s.dialer.active = false, true
	address, hello := s.nodes.addresses[s.dialer.node], s.hello()
	go func() {
		st, first, err := openStream(s.ctx, s.nodes, address, hello)
		s.post(func() {
			s.dialer.active = false
			switch {
			case err == nil:
				s.connected(st, first)
			case err.transient() || err.Code == "UNKNOWN_SESSION" || err.Code == "": // Proxies send no code.
				s.connectionFailed(address, err)
			default:
				s.refusal = err
			}
		})
	}()
}

// redial schedules a connection to the next node, unless one is under way.
func (s *session) redial(atLeast time.Duration) {
	d := &s.dialer
	if d.scheduled || d.active {
		return
	}
	if s.stream != nil && d.failures == 0 && time.Since(s.stream.opened) >= stableAfter {
		d.backoff = backoff{}
	}
	d.scheduled, d.node = true, (d.node+1)%len(s.nodes.addresses)
	s.after(max(atLeast, d.backoff.next()), s.dial)
}

func (s *session) connected(st *stream, first *workerpb.NodeMessage) {
	if s.stream != nil {
		s.stream.close()
	}
	s.stream, s.dialer.failures = st, 0
	s.heartbeats.Reset(st.interval)
	s.Logger.Info("orbit: connected", "address", st.address)
	for _, warning := range first.Welcome.Warnings {
		s.Logger.Info("orbit: " + warning)
	}
	s.setID(first.Welcome.WorkerSessionId)
	if s.Hooks.Connected != nil {
		s.Hooks.Connected(st.address)
	}
	for _, d := range s.held {
		if d.result != nil {
			s.queueResult(d)
		} else if d.task.Details() != nil {
			s.queueTaskHeartbeat(d)
		}
	}
	s.receive(st, first)
	go s.read(st)
}

func (s *session) read(st *stream) {
	for {
		message, err := st.call.Recv()
		if err != nil {
			failure := requestError(err, st.call.Trailer())
			s.post(func() { s.disconnected(st, failure) })
			return
		}
		s.post(func() { s.receive(st, message) })
	}
}

// disconnected always reconnects: if the error is permanent, the node also refuses the next hello.
func (s *session) disconnected(st *stream, err *RequestError) {
	if st == s.stream {
		st.close()
		s.redial(err.retryAfter)
		s.stream = nil
		s.connectionFailed(st.address, err)
	}
}

func (s *session) connectionFailed(address string, err *RequestError) {
	if err.Code == "UNKNOWN_SESSION" {
		s.id = ""
	}
	log := s.Logger.Info
	if s.dialer.failures++; s.dialer.failures%warnAfterFailures == 0 {
		log = s.Logger.Warn
	}
	log("orbit: no connection; retrying", "address", address, "error", err)
	if s.Hooks.Disconnected != nil {
		s.Hooks.Disconnected(address, err)
	}
	s.redial(err.retryAfter)
}

func (s *session) setID(id string) {
	if id == s.id {
		return
	}
	s.id = id
	if err := sessionFile(s.SessionFile).store(id); err != nil {
		s.Logger.Warn("orbit: cannot write the session file", "error", err)
	}
}

// unregister cancels the remaining handlers and ends the session, which requeues their tasks.
func (s *session) unregister() {
	s.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), unregisterTimeout)
	defer cancel()
	for i := 0; i < len(s.nodes.addresses) && s.id != ""; i++ {
		conn, err := s.nodes.dial(s.nodes.addresses[(s.dialer.node+i)%len(s.nodes.addresses)])
		if err == nil {
			request := &workerpb.UnregisterRequest{WorkerSessionId: s.id}
			_, err = workerpb.NewWorkerServiceClient(conn).Unregister(ctx, request)
			conn.Close()
		}
		if err == nil {
			s.setID("")
		} else {
			s.Logger.Info("orbit: cannot unregister", "error", err)
		}
	}
}
