package orbit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"orbit-sdk/orbit/internal/replay"
)

// testPayloadBytes is the default limit of a node.
const testPayloadBytes = 2 << 20

// testMessage is a message of `orbit test`. Its inputs, specs and payloads are strings that contain JSON.
type testMessage struct {
	Type string
	ID   json.Number
	Task struct {
		TaskName       string `json:"task_name"`
		ExecutionID    string `json:"execution_id"`
		StepID         string `json:"step_id"`
		IdempotencyKey string `json:"idempotency_key"`
		Version, Input string
		Run            int
	}
	Steps []struct {
		Step, Spec, Payload string
		Seq                 uint64
		FinishedAtMs        uint64 `json:"finished_at_ms"`
		ErrorCode           string `json:"error_code"`
		ErrorMessage        string `json:"error_message"`
		IsRevocable         bool   `json:"is_revocable"`
		Unknown             bool
	}
}

type testEntry struct {
	Action       string `json:"action"`
	Step         string `json:"step"`
	Spec         string `json:"spec,omitempty"`
	Payload      string `json:"payload,omitempty"`
	Label        string `json:"label,omitempty"`
	ErrorCode    string `json:"error_code,omitempty"`
	ErrorMessage string `json:"error_message,omitempty"`
	Cause        string `json:"cause,omitempty"`
	Seen         uint64 `json:"seen"`
}

// ServeTests is the worker's side of `orbit test --worker` and `orbit explore --worker`. It runs the code of the
// worker's functions, but no body of a step, until the input ends. [Worker.Main] and package orbittest call it.
func (w *Worker) ServeTests(input io.Reader, output io.Writer) error {
	requests, responses := json.NewDecoder(input), json.NewEncoder(output)
	served := []map[string]string{}
	for key, fn := range w.functions {
		served = append(served, map[string]string{"name": fn.name, "version": key.version})
	}
	if err := responses.Encode(section{"functions": served, "documents": w.Documents()}); err != nil {
		return err
	}
	host := testHost{worker: w, activations: map[json.Number]*localReplay{}, stacks: map[string]bool{}}
	defer func() {
		for _, activation := range host.activations {
			activation.close()
		}
	}()
	for {
		var message testMessage
		if err := requests.Decode(&message); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("orbit: a message of the test: %w", err)
		}
		response, err := host.handle(&message)
		if err == nil && response != nil {
			err = responses.Encode(response)
		}
		if err != nil {
			return err
		}
	}
}

type testHost struct {
	worker      *Worker
	activations map[json.Number]*localReplay
	// stacks has the panics that are logged already, because the same code runs for thousands of cases.
	stacks map[string]bool
}

func (h *testHost) handle(message *testMessage) (section, error) {
	records, err := message.records()
	if err != nil {
		return nil, err
	}
	activation, task := h.activations[message.ID], &message.Task
	switch fn := h.worker.functions[contract{task.TaskName, task.Version}]; {
	case message.Type == "drop":
		activation.close()
		delete(h.activations, message.ID)
		return nil, nil
	case message.Type == "start" && fn != nil:
		options := h.worker.replayOptions()
		options.IsTest, options.IsSampled = true, true
		activation = newLocalReplay(fn, options, records, replay.Invocation{
			ExecutionID: task.ExecutionID, Version: task.Version, Run: task.Run, Path: replay.ParentOf(task.StepID),
			Input: []byte(task.Input), Seed: task.IdempotencyKey, MaxPayloadBytes: testPayloadBytes,
		})
		h.activations[message.ID] = activation
	case message.Type == "results" && activation != nil:
		activation.receive(records...)
	default:
		return nil, fmt.Errorf("orbit: the test sent %s for an unknown function or activation", message.Type)
	}
	return h.respond(activation), nil
}

func (h *testHost) respond(activation *localReplay) section {
	entries, fault := activation.run()
	if fault != nil {
		if fault.Stack != "" && !h.stacks[fault.Message] {
			h.stacks[fault.Message] = true
			h.worker.options.Logger.Error("orbit: function failed", "error", fault.Message, "stack", fault.Stack)
		}
		return section{"failure": section{"code": fault.Code, "message": fault.Message, "retryable": fault.Retryable}}
	}
	messages := make([]testEntry, len(entries))
	for i, e := range entries {
		messages[i] = testEntry{
			e.Action, e.Step, string(e.Spec), string(e.Payload), e.Label, e.ErrorCode, e.ErrorMessage, e.Cause, e.Seen,
		}
	}
	return section{"entries": messages}
}

func (m *testMessage) records() (records []*replay.Record, _ error) {
	for _, step := range m.Steps {
		record := &replay.Record{
			Step: step.Step, Seq: step.Seq, FinishedAtMs: step.FinishedAtMs, Payload: []byte(step.Payload),
			IsRevocable: step.IsRevocable,
		}
		if err := decode([]byte(step.Spec), &record.Spec); err != nil {
			return nil, fmt.Errorf("orbit: the spec of %s: %w", step.Step, err)
		}
		if step.ErrorCode != "" {
			record.Error = &replay.StepError{Code: step.ErrorCode, Message: step.ErrorMessage, Unknown: step.Unknown}
		}
		records = append(records, record)
	}
	return records, nil
}
