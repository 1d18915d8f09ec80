package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"strings"

	"orbit-sdk/orbit/internal/gen/apipb"
	"orbit-sdk/orbit/internal/replay"
)

// CheckStatus is the result of a replay of one open execution.
type CheckStatus string

const (
	// CheckPassed means that the code matches the history.
	CheckPassed CheckStatus = "passed"
	// CheckFailed means that the code would suspend the execution.
	CheckFailed CheckStatus = "failed"
	// CheckIncomplete means that the check has found no fault, but could not verify the whole history.
	CheckIncomplete CheckStatus = "unchecked"
)

// CheckResult describes one open function of an execution.
type CheckResult struct {
	ExecutionID string
	Status      CheckStatus
	// Reason is empty if the check has passed.
	Reason string
}

// CheckFunctions replays the running and paused executions against the code of the worker's functions. Call it before
// a release. It runs no step and writes nothing. An error ends the sequence.
func (c *Client) CheckFunctions(ctx context.Context, worker *Worker) iter.Seq2[CheckResult, error] {
	return func(yield func(CheckResult, error) bool) {
		checker := checker{client: c, worker: worker, names: map[string]bool{}, isRelevant: map[contract]bool{}}
		for _, fn := range worker.functions {
			checker.names[fn.name] = true
		}
		for execution, err := range c.List(ctx, Filter{Statuses: []string{"RUNNING", "PAUSED"}}) {
			var functions []*replay.Recorded
			if err == nil {
				functions, err = checker.openFunctions(ctx, execution)
			}
			if err != nil {
				yield(CheckResult{}, err)
				return
			}
			for _, recorded := range functions {
				if !checker.names[strings.TrimSuffix(recorded.TaskName, activationSuffix)] {
					continue
				}
				recorded.ExecutionID, recorded.Run, recorded.MaxPayloadBytes = execution.ID, execution.Run, math.MaxInt
				status, reason := checker.judge(recorded)
				if !yield(CheckResult{execution.ID, status, reason}, nil) {
					return
				}
			}
		}
	}
}

type checker struct {
	client *Client
	worker *Worker
	names  map[string]bool
	// isRelevant tells for each workflow whether it declares one of the functions.
	isRelevant map[contract]bool
}

func (c *checker) declaresFunction(ctx context.Context, workflow contract) (bool, error) {
	if isRelevant, ok := c.isRelevant[workflow]; ok {
		return isRelevant, nil
	}
	request := &apipb.GetWorkflowRequest{Name: workflow.name, Version: &workflow.version}
	response, err := c.client.Stub().GetWorkflow(ctx, request)
	if err != nil {
		return false, err
	}
	var document struct{ Functions map[string]json.RawMessage }
	if err := decode([]byte(response.Document), &document); err != nil {
		return false, fmt.Errorf("orbit: the document of %s: %w", workflow.name, err)
	}
	c.isRelevant[workflow] = false
	for name := range document.Functions {
		c.isRelevant[workflow] = c.isRelevant[workflow] || c.names[name]
	}
	return c.isRelevant[workflow], nil
}

func (c *checker) openFunctions(ctx context.Context, execution ExecutionSummary) ([]*replay.Recorded, error) {
	if isRelevant, err := c.declaresFunction(ctx, contract{execution.Workflow, execution.Version}); !isRelevant {
		return nil, err
	}
	history := replay.NewHistory()
	for event, err := range c.client.Execution(execution.ID).History(ctx, HistoryOptions{Run: execution.Run}) {
		// It may have ended and been deleted since it was listed.
		if refusal, ok := errors.AsType[*RequestError](err); ok && strings.HasSuffix(refusal.Code, "NOT_FOUND") {
			return nil, nil
		}
		if err == nil {
			err = history.Add(event.Type, event.JSON)
		}
		if err != nil {
			return nil, fmt.Errorf("reading the history of %s: %w", execution.ID, err)
		}
	}
	return history.OpenFunctions(), nil
}

func (c *checker) judge(recorded *replay.Recorded) (CheckStatus, string) {
	fn := c.worker.functions[contract{recorded.TaskName, recorded.Version}]
	if fn == nil {
		return CheckIncomplete, fmt.Sprintf("this code does not serve %s@%s", recorded.TaskName, recorded.Version)
	}
	options := c.worker.replayOptions()
	options.Logger = slog.New(slog.DiscardHandler)
	local := newLocalReplay(fn, options, recorded.Records, recorded.Invocation)
	defer local.close()
	var seq uint64
	for _, record := range recorded.Records {
		seq = max(seq, record.Seq)
	}
	for local.replay.HasTurn() {
		if _, fault := local.run(); fault != nil {
			return CheckFailed, fault.Code + ": " + fault.Message
		}
		for _, key := range local.replay.Skipped() {
			seq++
			local.receive(&replay.Record{Step: key, Seq: seq})
		}
	}
	if reason := local.replay.Unverified(recorded.Records); reason != "" {
		return CheckIncomplete, reason
	}
	return CheckPassed, ""
}
