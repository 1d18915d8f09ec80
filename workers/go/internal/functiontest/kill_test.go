package functiontest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/gen/workerpb"
)

// These variables make the test binary a worker.
const victimAddress, victimFolder = "VICTIM_ADDRESS", "VICTIM_FOLDER"

// onlyWaits is the input with which the victim's function returns the payload of a signal.
const onlyWaits = 2

// newVictim returns a worker whose bodies append "EFFECT STEP KEY" to a ledger in the folder.
func newVictim(address, folder string) (*orbit.Worker, orbit.Dependency) {
	logger := slog.New(slog.DiscardHandler)
	options := orbit.WorkerOptions{ID: "victim", SessionFile: folder + "/session", Logger: logger}
	worker := orbit.NewWorker(address, options)
	book := func(ctx context.Context, effect string) (int, error) {
		ledger, err := os.OpenFile(folder+"/ledger", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return 0, err
		}
		task := orbit.TaskFrom(ctx)
		_, err = fmt.Fprintln(ledger, effect, task.StepID, task.IdempotencyKey)
		return len(effect), errors.Join(err, ledger.Close())
	}
	mail := orbit.HandleTask(worker, "victim.mail", "1.0.0", book)
	undo := orbit.HandleTask(worker, "victim.undo", "1.0.0",
		func(ctx context.Context, _ orbit.Compensation[string, int]) (int, error) { return book(ctx, "release") })
	return worker, orbit.Function(worker, "victim", "1.0.0", func(f *flow, input int) (int, error) {
		if input == onlyWaits {
			return orbit.Wait(f, "note", note).Get()
		}
		paid, _ := orbit.Step(f, "pay", book, "pay").Get()
		orbit.Scope(f, "reserve", func(f *flow) (int, error) {
			orbit.Step(f, "hold", book, "hold", orbit.Compensate(undo)).Get()
			return 0, orbit.Fail("SOLD_OUT", nil)
		}).Get()
		packed, _ := orbit.Repeat(f, "pack", 0, func(f *flow, total, n int) (int, bool, error) {
			size, err := orbit.Step(f, "box", book, fmt.Sprint("box", n)).Get()
			return total + size, n == 2, err
		}).Get()
		last, err := orbit.All(f, orbit.Step(f, "ship", book, "ship"), orbit.Invoke(f, "mail", mail, "mail"))
		return paid + packed + last[0] + last[1], err
	}, orbit.Uses(mail, undo, note))
}

func runVictim(address string) {
	worker, _ := newVictim(address, os.Getenv(victimFolder))
	log.Fatal(worker.Run(context.Background()))
}

// killer relays a worker's stream, but holds back the news of the commit with this number.
type killer struct {
	workerpb.UnimplementedWorkerServiceServer
	node    workerpb.WorkerServiceClient
	commit  int
	reached chan struct{}
}

func (k *killer) Work(worker workerpb.WorkerService_WorkServer) error {
	upstream, err := k.node.Work(worker.Context())
	if err != nil {
		return err
	}
	go func() {
		for message, err := worker.Recv(); err == nil && upstream.Send(message) == nil; {
			message, err = worker.Recv()
		}
	}()
	for commits := 0; ; {
		message, err := upstream.Recv()
		if err != nil {
			return err
		}
		commits += len(message.Tasks) + len(message.Acks)
		for _, response := range message.FunctionResponses {
			if response.Applied > 0 || len(response.Tasks) > 0 {
				commits++
			}
		}
		if commits >= k.commit {
			close(k.reached)
			<-worker.Context().Done()
			return nil
		}
		if err := worker.Send(message); err != nil {
			return err
		}
	}
}

// runUntilCommit kills a worker process at a commit. It returns false if the execution needs fewer.
func runUntilCommit(t *testing.T, r run, folder string, commit int) bool {
	conn, err := grpc.NewClient(node.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	defer conn.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	server := grpc.NewServer()
	proxy := &killer{node: workerpb.NewWorkerServiceClient(conn), commit: commit, reached: make(chan struct{})}
	workerpb.RegisterWorkerServiceServer(server, proxy)
	go server.Serve(listener)
	defer server.Stop()

	victim := exec.Command(os.Args[0])
	victim.Env = append(os.Environ(), victimAddress+"="+listener.Addr().String(), victimFolder+"="+folder)
	victim.Stderr = os.Stderr
	check(t, victim.Start())
	defer victim.Wait()
	defer victim.Process.Kill()
	ended := make(chan error, 1)
	go func() { ended <- r.Result(t.Context(), nil) }()
	select {
	case <-proxy.reached:
		return true
	case <-ended:
		return false
	}
}

func readLedger(folder string) []string {
	text, _ := os.ReadFile(folder + "/ledger") // It is missing before the first effect.
	return slices.Collect(strings.Lines(string(text)))
}

func finishedSteps(t *testing.T, r run) (steps []string) {
	for recorded, err := range r.History(t.Context(), orbit.HistoryOptions{}) {
		check(t, err)
		var e event
		if check(t, json.Unmarshal(recorded.JSON, &e)); e.Type == "StepSucceeded" {
			steps = append(steps, e.Step)
		}
	}
	return steps
}

func TestAWorkerThatIsKilledAtEachCommitRepeatsNoFinishedStep(t *testing.T) {
	x := newFixture(t)
	x.name = "victim"
	_, function := newVictim("", "")
	check(t, node.Client.DeployFunction(t.Context(), function))
	commit := 1
	for ; ; commit++ {
		folder := t.TempDir()
		r := x.start(1)
		wasKilled := runUntilCommit(t, r, folder, commit)
		finished, before := finishedSteps(t, r), len(readLedger(folder))
		x.serve(newVictim(node.Address, folder))
		r.wantResult(19)
		x.stop()

		ledger := readLedger(folder)
		for _, line := range ledger[before:] {
			if slices.Contains(finished, strings.Fields(line)[1]) {
				t.Errorf("commit %d: a finished step has run again: %s", commit, line)
			}
		}
		var effects []string
		for _, line := range slices.Compact(slices.Sorted(slices.Values(ledger))) {
			effects = append(effects, strings.Fields(line)[0])
		}
		equal(t, strings.Join(effects, " "), "box1 box2 hold mail pay release ship") // Each has one key.
		if !wasKilled {
			break
		}
	}
	if t.Logf("killed the worker at %d commits", commit-1); commit < 10 {
		t.Error("the relay has missed commits")
	}
}

func TestAnIdleFunctionParksAfterACrashSoThatFurtherCrashesCannotSuspendIt(t *testing.T) {
	x := newFixture(t)
	x.name = "victim"
	_, function := newVictim("", "")
	check(t, node.Client.DeployFunction(t.Context(), function))
	folder := t.TempDir()
	r := x.start(onlyWaits)
	runUntilCommit(t, r, folder, 2) // The dispatch, and the wait.
	x.serve(newVictim(node.Address, folder))
	r.await("StepSucceeded", "main.@1")
	r.send("note", 7)
	r.wantResult(7)
}
