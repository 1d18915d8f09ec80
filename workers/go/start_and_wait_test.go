package orbit

import (
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"testing"
	"time"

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
