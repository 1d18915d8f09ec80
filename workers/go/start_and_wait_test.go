package orbit

import (
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/api"
)

func TestStartAndWait(t *testing.T) {
	address := startNode(t, t.TempDir())
	source := string(must(os.ReadFile("../testdata/start-and-wait.yaml")))
	for _, test := range []struct {
		name string
		// waitMs and refusal apply to a start that waits.
		waitMs   *uint64
		refusal  error
		requests string
	}{
		{"final state", proto.Uint64(10_000), nil, "Start"},
		{"unfinished state", proto.Uint64(0), nil, "Start Wait"},
		{"older node", nil, nil, "Start Wait"},
		{"refused wait", nil, &RequestError{Code: "FORBIDDEN"}, "Start Start Wait"},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx, client := t.Context(), connect(t, address, Credentials{})
			check(t, client.Deploy(ctx, source))
			var requests []string
			client.Use(func(ctx context.Context, call *Call, next CallFunc) error {
				requests = append(requests, strings.TrimSuffix(path.Base(call.Method), "Execution"))
				if start, ok := call.Request.(*api.StartExecutionRequest); ok && start.WaitMs != nil {
					equal(t, start.GetExecutionId() != "", true)
					if test.refusal != nil {
						return test.refusal
					}
					start.WaitMs = test.waitMs
				}
				return next(ctx, call)
			})
			var quotient int
			check(t, client.StartAndWait(ctx, "nap", map[string]int{"n": 5}, StartOptions{}, &quotient))
			equal(t, quotient, 20)
			equal(t, strings.Join(requests, " "), test.requests)
			err := client.StartAndWait(ctx, "nap", map[string]int{"n": 0}, StartOptions{}, nil)
			equal(t, as[*ExecutionError](t, err).Code, "EXPRESSION_ERROR")
		})
	}
}

func TestStartAndWaitEndsWithItsContext(t *testing.T) {
	client := connect(t, startNode(t, t.TempDir()), Credentials{})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	equal(t, errors.Is(client.StartAndWait(ctx, "waiting", nil, StartOptions{}, nil), context.DeadlineExceeded), true)
}

func TestStartAndWaitStatesTheAgeOfARepeatThatMayHaveArrived(t *testing.T) {
	hasAge := make(chan bool, 3)
	client := mockClient(t, startMock(t, func(s grpc.ServerStream) error {
		hasAge <- header(s.Context(), "orbit-retry-age-ms") != ""
		if len(hasAge) == 3 {
			return refuse(s, codes.NotFound, "NOT_FOUND")
		}
		return refuse(s, codes.Unavailable, []string{"NO_LEADER", "OUTCOME_UNKNOWN"}[len(hasAge)-1])
	}), Credentials{})
	equal(t, as[*RequestError](t, client.StartAndWait(t.Context(), "nap", nil, StartOptions{}, nil)).Code, "NOT_FOUND")
	equal(t, [3]bool{<-hasAge, <-hasAge, <-hasAge}, [3]bool{false, false, true})
}

func TestStartAndWaitErrorsSayWhetherTheExecutionStarted(t *testing.T) {
	for method, note := range map[string]string{"Start": "; it may have started", "Wait": "; execution e has started"} {
		client := must(NewClient(startMock(t, func(s grpc.ServerStream) error {
			if name, _ := grpc.MethodFromServerStream(s); path.Base(name) == method+"Execution" {
				return refuse(s, codes.Unknown, "OUTCOME_UNKNOWN")
			}
			return succeed(s)
		}), ClientOptions{RetryFor: -1}))
		defer client.Close()
		err := client.StartAndWait(t.Context(), "nap", nil, StartOptions{ID: "e"}, nil)
		equal(t, as[*RequestError](t, err).Code, "OUTCOME_UNKNOWN")
		equal(t, strings.HasSuffix(err.Error(), note), true)
	}
}
