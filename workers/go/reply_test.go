package orbit

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"orbit-sdk/orbit/api"
)

func replyClient(t *testing.T, address string) *Client {
	client := connect(t, address, Credentials{})
	check(t, client.Deploy(t.Context(), string(must(os.ReadFile("../testdata/replies.yaml")))))
	return client
}

func TestReplyTimeoutAndUnansweredSignal(t *testing.T) {
	ctx, client, input := t.Context(), replyClient(t, startNode(t, t.TempDir())), map[string]int{"n": 100}
	open := func(id string) *Execution {
		return must(client.SignalWithStart(ctx, "divide", input, SignalWithStartOptions{ID: id, Signal: "open"}))
	}
	brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	options := ReplyOptions{Start: &SignalStart{Workflow: "divide", Input: input}}
	err := client.Execution("slow").SignalAndWait(brief, "by", 5, nil, options)
	equal(t, errors.Is(err, context.DeadlineExceeded), true)
	options.DedupID = as[*ReplyTimeoutError](t, err).DedupID
	execution := open("slow")
	for range 2 {
		var quotient int
		check(t, execution.SignalAndWait(ctx, "by", 5, &quotient, options))
		equal(t, quotient, 20)
	}
	err = open("zero").SignalAndWait(ctx, "by", 0, nil, ReplyOptions{})
	equal(t, as[*SignalUnansweredError](t, err).ErrorCode, "EXPRESSION_ERROR")
}

func TestTheWaitForAReplyMovesToAnotherNodeAndRun(t *testing.T) {
	signals := make(chan string, 10)
	first := startMock(t, func(s grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(s); method != "/orbit.api.v1.OrbitService/SignalExecution" {
			return refuse(s, codes.Unavailable, "NO_LEADER")
		}
		var signal api.SignalExecutionRequest
		err := s.RecvMsg(&signal)
		signals <- signal.GetDedupId()
		return errors.Join(err, s.SendMsg(&api.SignalExecutionResponse{Run: 1, Seq: 9}))
	})
	second := startMock(t, func(s grpc.ServerStream) error {
		var wait api.WaitReplyRequest
		if s.RecvMsg(&wait) == nil && wait.Run == 2 && wait.Seq == 3 {
			return s.SendMsg(&api.WaitReplyResponse{Status: "replied", Reply: must(encode(wait.GetDedupId()))})
		}
		return s.SendMsg(&api.WaitReplyResponse{Status: "pending", Run: 2, Seq: 3})
	})
	var reply string
	execution := mockClient(t, first+","+second, Credentials{}).Execution("e")
	check(t, execution.SignalAndWait(t.Context(), "by", 1, &reply, ReplyOptions{}))
	equal(t, len(signals), 1)
	equal(t, reply, <-signals)
}

func TestARedriveCorrectsTheInputOrEndsAnAttempt(t *testing.T) {
	ctx, address := t.Context(), startNode(t, t.TempDir())
	client := replyClient(t, address)
	execution := start(t, client, "invert", map[string]int{"n": 0}, StartOptions{})
	as[*ExecutionError](t, execution.Result(ctx, nil))
	correction := Correction{Input: map[string]int{"n": 4}, ChangeCompensations: true}
	check(t, execution.RedriveWith(ctx, RedriveOptions{}, correction))
	equal(t, output(t, execution), "25")

	started := make(chan bool, 2)
	defer serve(t, testWorker(address, WorkerOptions{}, func(ctx context.Context, _ any) (any, error) {
		started <- true
		<-ctx.Done()
		return nil, ctx.Err()
	}))()
	execution = start(t, client, "one", nil, StartOptions{})
	<-started
	resolve := RedriveOptions{Steps: []string{"work"}, Action: RedriveResolve, Output: 7}
	check(t, execution.RedriveWith(ctx, resolve, Correction{EndAttempt: true}))
	equal(t, output(t, execution), "7")
}
