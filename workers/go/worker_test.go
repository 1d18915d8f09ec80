package orbit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestInvalidOptions(t *testing.T) {
	const address = "127.0.0.1:0"
	notes := filepath.Join(t.TempDir(), "notes")
	check(t, os.WriteFile(notes, []byte("not a session"), 0o600))
	for text, worker := range map[string]*Worker{
		"no tasks":        NewWorker(address, WorkerOptions{}),
		"host:port":       testWorker("http://"+address, WorkerOptions{}, echo),
		"from 1 to 10000": testWorker(address, WorkerOptions{Slots: -1}, echo),
		"one line":        testWorker(address, WorkerOptions{Credentials: Credentials{Token: "a\nb"}}, echo),
		"a session id":    testWorker(address, WorkerOptions{SessionFile: notes}, echo),
		"not a directory": testWorker(address, WorkerOptions{SessionFile: notes + "/session"}, echo),
	} {
		wantError(t, worker.Run(t.Context()), text)
	}
	_, err := LoadTLS(notes, "", "")
	wantError(t, err, "no PEM certificate")
}

func TestRetryWithTraceContextAndHooks(t *testing.T) {
	const trace = "00-11111111111111111111111111111111-2222222222222222-01"
	address := startNode(t, t.TempDir())
	client := connect(t, address, Credentials{})
	var events []string
	var connected string
	stop := serve(t, testWorker(address, WorkerOptions{Hooks: Hooks{
		Connected:    func(address string) { connected = address },
		Slots:        func(busy, total int) { events = append(events, fmt.Sprintf("%d/%d", busy, total)) },
		TaskFinished: func(task *Task, _ time.Duration, code string) { events = append(events, task.Name+":"+code) },
	}}, func(ctx context.Context, _ any) (any, error) {
		if task := TaskFrom(ctx); task.Attempt > 1 {
			return task.Traceparent, nil
		}
		return nil, Fail("BUSY", nil)
	}))
	equal(t, output(t, start(t, client, "one", nil, StartOptions{Traceparent: trace})), `"`+trace+`"`)
	stop()
	equal(t, connected, address)
	for _, event := range []string{"1/8 ", "0/8 ", "test.run:BUSY ", "test.run: "} {
		equal(t, strings.Contains(strings.Join(events, " ")+" ", event), true)
	}
}

func TestUnusableErrorCodeStillFailsTheTask(t *testing.T) {
	address := startNode(t, t.TempDir())
	client := connect(t, address, Credentials{})
	defer serve(t, testWorker(address, WorkerOptions{}, func(context.Context, any) (any, error) {
		return nil, Fail("ValueError", errors.New(strings.Repeat("é\xff", 20_000))).Final()
	}))()
	failure := as[*ExecutionError](t, start(t, client, "one", nil, StartOptions{}).Result(t.Context(), nil))
	equal(t, failure.Code, "TASK_FAILED")
	equal(t, strings.Contains(string(failure.Details), "ValueError"), true)
}

func TestTaskThatOutlastsTheGraceKeepsItsAttemptAndCheckpoint(t *testing.T) {
	defer func(before time.Duration) { cleanupTimeout = before }(cleanupTimeout)
	cleanupTimeout = time.Minute
	address := startNode(t, t.TempDir())
	client := connect(t, address, Credentials{})
	execution := start(t, client, "one", nil, StartOptions{})
	started := make(chan context.Context, 10)
	stop := serve(t, testWorker(address, WorkerOptions{Grace: -1}, func(ctx context.Context, _ any) (any, error) {
		if TaskFrom(ctx).ExecutionID != execution.ID {
			return nil, nil
		}
		started <- ctx
		<-ctx.Done()
		return nil, TaskFrom(ctx).Heartbeat(TaskFrom(ctx).CancelReason())
	}))
	ctx := <-started
	// This result follows the receipt. Without that, the node would requeue the task as soon as the stream closes.
	output(t, start(t, client, "one", nil, StartOptions{}))
	stop()
	equal(t, ctx.Err(), context.Canceled)
	defer serve(t, testWorker(address, WorkerOptions{}, func(ctx context.Context, _ any) (any, error) {
		return []any{TaskFrom(ctx).Attempt, TaskFrom(ctx).Redelivery, TaskFrom(ctx).LastDetails}, nil
	}))()
	equal(t, output(t, execution), `[1,true,"shutdown"]`)
}

func TestTLSWithTokenAndClientCertificate(t *testing.T) {
	dir, token := t.TempDir(), strings.Repeat("0123456789abcdef", 4)
	check(t, command(t, dir, orbitBinary(t), "tls", "dev", ".", "--client=ops").Run())
	check(t, os.WriteFile(dir+"/callers.toml", []byte("[[admin]]\nid = 'ops'\nclient_cert = 'ops'\n"), 0o600))
	address := startNode(t, dir, "--tls-cert=node.pem", "--tls-key=node-key.pem", "--tls-ca=ca.pem",
		"--auth-client-ca=ca.pem", "--auth-callers-file=callers.toml", "--auth-worker-token="+token)
	client := connect(t, address, Credentials{TLS: must(LoadTLS(dir+"/ca.pem", dir+"/ops.pem", dir+"/ops-key.pem"))})

	options := WorkerOptions{Credentials: Credentials{TLS: must(LoadTLS(dir+"/ca.pem", "", "")), Token: "wrong"}}
	equal(t, as[*RequestError](t, testWorker(address, options, echo).Run(t.Context())).Code, "UNAUTHENTICATED")

	options.Credentials.Token = token + "\n"
	defer serve(t, testWorker(address, options, echo))()
	execution := start(t, client, "one", map[string]int64{"n": 1<<53 + 1}, StartOptions{})
	equal(t, output(t, execution), `{"n":9007199254740993}`)

	systemCAs := Credentials{TLS: must(LoadTLS("", "", ""))}
	untrusting := must(NewClient(address, ClientOptions{Credentials: systemCAs, RetryFor: -1}))
	defer untrusting.Close()
	equal(t, as[*RequestError](t, untrusting.Deploy(t.Context(), workflows)).Code, "")
}
