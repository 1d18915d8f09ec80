package orbit

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"orbit-sdk/orbit/api"
	"orbit-sdk/orbit/internal/gen/workerpb"
)

func mockClient(t *testing.T, addresses string, credentials Credentials) *Client {
	client := must(NewClient(addresses, ClientOptions{Credentials: credentials, RetryFor: 2 * time.Minute}))
	t.Cleanup(func() { client.Close() })
	return client
}

func TestTokensRotateDuringATaskAndAWait(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(side string, suffixes ...string) {
		for _, role := range []string{"admin", "worker"} {
			var lines string
			for _, suffix := range suffixes {
				lines += strings.Repeat("0123456789abcdef", 4) + role + suffix + "\n"
			}
			check(t, os.WriteFile(dir+"/next", []byte(lines), 0o600))
			check(t, os.Rename(dir+"/next", dir+"/"+side+"-"+role))
		}
	}
	write("node", "old", "new")
	write("caller", "old")
	address := startNode(t, dir, "--auth-admin-token-file=node-admin", "--auth-worker-token-file=node-worker")
	client := connect(t, address, Credentials{TokenFile: dir + "/caller-admin"})
	execution := start(t, client, "one", nil, StartOptions{})
	result := make(chan error, 1)
	go func() { result <- execution.Result(t.Context(), nil) }()

	started, connected := make(chan struct{}, 10), make(chan string, 10)
	options := WorkerOptions{Credentials: Credentials{TokenFile: dir + "/caller-worker"}}
	options.Hooks.Connected = func(address string) { connected <- address }
	defer serve(t, testWorker(address, options, func(context.Context, any) (any, error) {
		started <- struct{}{}
		return []string{<-connected, <-connected}, nil
	}))()
	<-started
	write("caller", "new")
	write("node", "new")
	check(t, <-result)
}

func TestARefusedTokenIsRetriedOnceIfItChanged(t *testing.T) {
	var counter atomic.Int32
	for want, source := range map[string]TokenFunc{
		"Bearer a;":          func(context.Context) (string, error) { return "a", nil },
		"Bearer 1;Bearer 2;": func(context.Context) (string, error) { return fmt.Sprint(counter.Add(1)), nil },
	} {
		tokens := make(chan string, 10)
		address := startMock(t, func(s grpc.ServerStream) error {
			tokens <- header(s.Context(), "authorization")
			return refuse(s, codes.Unauthenticated, "UNAUTHENTICATED")
		})
		credentials := Credentials{TokenSource: source}
		for _, run := range []func(context.Context) error{
			testWorker(address, WorkerOptions{Credentials: credentials}, echo).Run,
			mockClient(t, address, credentials).Execution("e").Delete,
		} {
			counter.Store(0)
			equal(t, as[*RequestError](t, run(t.Context())).Code, "UNAUTHENTICATED")
			var got string
			for len(tokens) > 0 {
				got += <-tokens + ";"
			}
			equal(t, got, want)
		}
	}
}

func TestAFailingTokenSourceFailsARequestButNotAWorker(t *testing.T) {
	node, sealed := startScriptedNode(t, &workerpb.RegisterResponse{}), errors.New("sealed")
	var calls atomic.Int32
	credentials := Credentials{TokenSource: TokenFunc(func(context.Context) (string, error) {
		if calls.Add(1) <= 2 {
			return "", sealed
		}
		return "a", nil
	})}
	equal(t, errors.Is(mockClient(t, node.address, credentials).Deploy(t.Context(), ""), sealed), true)
	defer serve(t, testWorker(node.address, WorkerOptions{Grace: -1, Credentials: credentials}, echo))()
	node.dispatch(scriptedTask("a", "k"))
	equal(t, node.next(), `a "a"`)
}

func TestATokenFileMayBeMissingOrEmptyOnlyAfterTheStart(t *testing.T) {
	credentials := Credentials{TokenFile: t.TempDir() + "/token"}
	_, err := credentials.tokenSource()
	equal(t, errors.Is(err, os.ErrNotExist), true)
	check(t, os.WriteFile(credentials.TokenFile, []byte("a\n"), 0o600))
	source := must(credentials.tokenSource())
	check(t, os.Truncate(credentials.TokenFile, 0))
	equal(t, must(source.Token(t.Context())), "a")
	_, err = credentials.tokenSource()
	wantError(t, err, "is empty")
	check(t, os.Remove(credentials.TokenFile))
	equal(t, must(source.Token(t.Context())), "a")
	credentials.Token = "b"
	_, err = credentials.tokenSource()
	wantError(t, err, "only one of")
}

func TestAProxysErrorPageIsRetried(t *testing.T) {
	for _, status := range []int{401, 403, 404, 500} {
		var requests atomic.Int32
		proxy := startErrorPage(t, status, &requests)
		check(t, mockClient(t, proxy+","+startMock(t, succeed), Credentials{}).Deploy(t.Context(), ""))
		equal(t, requests.Load(), 1)

		ctx, stop := context.WithCancel(t.Context())
		hooks := Hooks{Disconnected: func(string, error) { stop() }}
		check(t, testWorker(proxy, WorkerOptions{Hooks: hooks}, echo).Run(ctx))
	}
}

func TestUnsafeRequestsAreRetriedOnlyIfTheyHadNoEffect(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	refusing := func(code string) string {
		return startMock(t, func(s grpc.ServerStream) error { return refuse(s, codes.Unavailable, code) })
	}
	ctx, healthy := t.Context(), startMock(t, succeed)
	for first, retried := range map[string]bool{
		listener.Addr().String(): true, refusing("NO_LEADER"): true, refusing("OVERLOADED"): true,
		refusing("OUTCOME_UNKNOWN"): false, startErrorPage(t, 502, new(atomic.Int32)): false,
	} {
		client := func() *Client { return mockClient(t, first+","+healthy, Credentials{}) }
		equal(t, client().Execution("e").Delete(ctx) == nil, retried)
		equal(t, client().Execution("e").Redrive(ctx, RedriveOptions{}) == nil, retried)
		_, err := client().Stub().StartBatch(ctx, &api.StartBatchRequest{})
		equal(t, err == nil, retried)
		must(client().Stub().GetBatch(ctx, &api.GetBatchRequest{}))
	}
}

func TestCallInterceptorsWrapAllRetries(t *testing.T) {
	seen := make(chan string, 10)
	client := mockClient(t, startMock(t, func(s grpc.ServerStream) error {
		var request api.PauseExecutionRequest
		err := s.RecvMsg(&request)
		if seen <- request.ExecutionId + " " + header(s.Context(), "mark"); err != nil || len(seen) == 1 {
			return refuse(s, codes.Unavailable, "NO_LEADER")
		}
		return succeed(s)
	}), Credentials{})
	for _, mark := range []string{"1", "2"} {
		client.Use(func(ctx context.Context, call *Call, next CallFunc) error {
			equal(t, call.Method, "orbit.api.v1.OrbitService/PauseExecution")
			call.Request.(*api.PauseExecutionRequest).ExecutionId += mark
			call.Metadata.Append("mark", mark)
			return next(ctx, call)
		})
	}
	check(t, client.Execution("e").Pause(t.Context()))
	equal(t, <-seen+";"+<-seen, "e12 1,2;e12 1,2")
}

func TestWorkersStartAtAnyAddress(t *testing.T) {
	refusing := func(code string) string {
		return startMock(t, func(s grpc.ServerStream) error { return refuse(s, codes.PermissionDenied, code) })
	}
	addresses, codes := refusing("A")+","+refusing("B"), map[string]bool{}
	for attempt := 0; attempt < 64 && len(codes) < 2; attempt++ {
		codes[as[*RequestError](t, testWorker(addresses, WorkerOptions{}, echo).Run(t.Context())).Code] = true
	}
	equal(t, len(codes), 2)
}

// The proxy settings are read once per process, so this test runs itself as a child.
func TestAConnectionErrorNamesTheProxy(t *testing.T) {
	if address := os.Getenv("TEST_LOOPBACK_ADDRESS"); address != "" {
		check(t, mockClient(t, address, Credentials{}).Deploy(t.Context(), ""))
		t.Log(must(NewClient("node.localhost:0", ClientOptions{RetryFor: -1})).Deploy(t.Context(), ""))
		return
	}
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	host := proxy.Listener.Addr().String()
	child := command(t, ".", must(os.Executable()), "-test.v", "-test.run="+t.Name())
	child.Env = []string{"HTTPS_PROXY=http://user:secret@" + host, "TEST_LOOPBACK_ADDRESS=" + startMock(t, succeed)}
	printed := string(must(child.Output()))
	equal(t, strings.Contains(printed, "through the proxy "+host), true)
	equal(t, strings.Contains(printed, "secret"), false)
}
