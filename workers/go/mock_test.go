package orbit

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

// startMock serves every gRPC method with handler, and returns the address.
func startMock(t *testing.T, handler func(grpc.ServerStream) error) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error { return handler(s) }))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func refuse(s grpc.ServerStream, code codes.Code, orbitCode string) error {
	s.SetTrailer(metadata.Pairs("orbit-error-code", orbitCode))
	return status.Error(code, "refused")
}

func succeed(s grpc.ServerStream) error { return s.SendMsg(&emptypb.Empty{}) }

func header(ctx context.Context, key string) string {
	return strings.Join(metadata.ValueFromIncomingContext(ctx, key), ",")
}

// startErrorPage answers HTTP/2 requests as a proxy would, and counts them.
func startErrorPage(t *testing.T, status int, requests *atomic.Int32) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		http.Error(w, "<html>", status)
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// scriptedNode lets a test exchange messages with a worker.
type scriptedNode struct {
	address string
	send    chan *workerpb.NodeMessage
	results chan *workerpb.Result
}

func startScriptedNode(t *testing.T, welcome *workerpb.RegisterResponse) scriptedNode {
	n := scriptedNode{send: make(chan *workerpb.NodeMessage), results: make(chan *workerpb.Result, 100)}
	welcome.Accepted, welcome.WorkerSessionId = true, "s"
	n.address = startMock(t, func(s grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(s); method != workerpb.WorkerService_Work_FullMethodName {
			return succeed(s)
		}
		go func() {
			for message := new(workerpb.WorkerMessage); s.RecvMsg(message) == nil; message.Reset() {
				for _, result := range message.Results {
					n.results <- result
				}
			}
		}()
		for message := (&workerpb.NodeMessage{Welcome: welcome}); s.SendMsg(message) == nil; {
			select {
			case message = <-n.send:
			case <-s.Context().Done():
				return nil
			}
		}
		return nil
	})
	return n
}

// scriptedTask has its token as its input.
func scriptedTask(token, key string) *workerpb.Task {
	return &workerpb.Task{
		Token: token, IdempotencyKey: key, TaskName: "test.run", ContractVersion: "1.0.0", Input: must(encode(token)),
	}
}

func (n scriptedNode) dispatch(tasks ...*workerpb.Task) {
	n.send <- &workerpb.NodeMessage{Tasks: tasks}
}

func (n scriptedNode) cancel(token string) { n.send <- &workerpb.NodeMessage{Cancel: []string{token}} }

// next returns the token of the next result, and its output or error code.
func (n scriptedNode) next() string {
	result := <-n.results
	if fail := result.GetFail(); fail != nil {
		return fail.Token + " " + fail.ErrorCode
	}
	return result.GetComplete().Token + " " + string(result.GetComplete().Output)
}
