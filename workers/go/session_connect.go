package orbit

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

const (
	// stableAfter is the age at which a connection resets the backoff.
	stableAfter = 30 * time.Second
	// warnAfterFailures amounts to about a minute, which is longer than a node's restart.
	warnAfterFailures = 20
)

// dialer is the reconnect state of a session.
type dialer struct {
	node      int
	backoff   backoff
	failures  int
	scheduled bool
	active    bool
	// mayRetryToken allows one more hello with a changed token. Each welcome restores it.
	mayRetryToken bool
}

func (s *session) hello() *workerpb.RegisterRequest {
	hello := &workerpb.RegisterRequest{
		WorkerId: s.ID, Runtime: "go", Sdk: proto.String("orbit-sdk-go/" + Version),
		Slots: proto.Uint32(uint32(s.Slots)), Tokens: s.tokens(), WorkerSessionId: optional(s.id),
	}
	for c := range s.handlers {
		hello.Contracts = append(hello.Contracts, &workerpb.TaskContract{TaskName: c.name, ContractVersion: c.version})
	}
	for c := range s.functions.definitions {
		hello.Contracts = append(hello.Contracts, &workerpb.TaskContract{TaskName: c.name, ContractVersion: c.version})
	}
	return hello
}

func (s *session) dial() {
	s.dialer.scheduled, s.dialer.active = false, true
	address, hello := s.nodes.addresses[s.dialer.node], s.hello()
	mayRetryToken := s.dialer.mayRetryToken
	go func() {
		var st *stream
		var first *workerpb.NodeMessage
		err, tokenErr := s.nodes.authorized(s.ctx, &mayRetryToken, func(token grpc.CallOption) (err *RequestError) {
			if st, first, err = openStream(s.ctx, s.nodes, address, hello, token); err != nil {
				return err.namingProxy(address)
			}
			return nil
		})
		if tokenErr != nil {
			err = &RequestError{Message: tokenErr.Error(), status: codes.Unauthenticated}
		}
		s.post(func() {
			s.dialer.active, s.dialer.mayRetryToken = false, mayRetryToken || err == nil
			switch {
			case err == nil:
				s.connected(st, first)
			case err.transient() || err.Code == "UNKNOWN_SESSION":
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
	s.functions.resend()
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
