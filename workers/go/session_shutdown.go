package orbit

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

const unregisterTimeout = 5 * time.Second

// cleanupTimeout limits the wait for cancelled handlers, and then that for their checkpoints. Tests extend it.
var cleanupTimeout = 2 * time.Second

func (s *session) beginShutdown() {
	if !s.stopping {
		s.stopping = true
		close(s.shuttingDown)
		s.functions.wakeAll()
	}
}

// end closes the stream and cancels the remaining handlers, whose results are not reported.
// Unregistering requeues their tasks.
func (s *session) end() {
	s.beginShutdown()
	for _, d := range s.held {
		d.task.setReason(CancelShutdown)
	}
	s.cancel()
	s.functions.close()
	s.awaitHandlers()
	if s.refusal == nil {
		s.saveCheckpoints()
		s.unregister()
	}
}

func (s *session) awaitHandlers() {
	timeout := time.After(cleanupTimeout)
	for _, d := range s.held {
		if d.returned == nil {
			continue
		}
		select {
		case <-d.returned:
		case <-timeout:
			s.Logger.Warn("orbit: a handler ignores its cancellation", "task", d.task.Name)
			return
		}
	}
}

func (s *session) saveCheckpoints() {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	conns := s.openConnections()
	defer conns.close()
	var requests sync.WaitGroup
	for _, d := range s.held {
		if details := d.task.Details(); details != nil {
			requests.Go(func() {
				request := &workerpb.TaskHeartbeatRequest{Token: d.token, Details: details}
				method := workerpb.WorkerService_TaskHeartbeat_FullMethodName
				if err := conns.call(ctx, method, request, &workerpb.TaskHeartbeatResponse{}); err != nil {
					s.Logger.Warn("orbit: cannot save the last heartbeat details", "task", d.task.Name, "error", err)
				}
			})
		}
	}
	requests.Wait()
}

func (s *session) unregister() {
	if s.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), unregisterTimeout)
	defer cancel()
	conns := s.openConnections()
	defer conns.close()
	request := &workerpb.UnregisterRequest{WorkerSessionId: s.id}
	method := workerpb.WorkerService_Unregister_FullMethodName
	if err := conns.call(ctx, method, request, &workerpb.UnregisterResponse{}); err != nil {
		s.Logger.Info("orbit: cannot unregister", "error", err)
		return
	}
	s.setID("")
}

// connections holds a lazy connection to each node, for unary calls.
type connections struct {
	nodes nodes
	conns []*grpc.ClientConn
	err   error // of the addresses that have no connection
}

// openConnections begins with the session's current node.
func (s *session) openConnections() connections {
	c := connections{nodes: s.nodes}
	for i := range s.nodes.addresses {
		if conn, err := s.nodes.dial(s.nodes.addresses[(s.dialer.node+i)%len(s.nodes.addresses)]); err != nil {
			c.err = errors.Join(c.err, err)
		} else {
			c.conns = append(c.conns, conn)
		}
	}
	return c
}

// call tries each node once.
func (c connections) call(ctx context.Context, method string, request, response any) error {
	mayRetry, last := true, c.err
	for _, conn := range c.conns {
		failure, err := c.nodes.authorized(ctx, &mayRetry, func(token grpc.CallOption) *RequestError {
			var trailer metadata.MD
			if err := conn.Invoke(ctx, method, request, response, token, grpc.Trailer(&trailer)); err != nil {
				return requestError(err, trailer)
			}
			return nil
		})
		if failure == nil {
			return err
		}
		last = failure
	}
	return last
}

func (c connections) close() {
	for _, conn := range c.conns {
		conn.Close()
	}
}
