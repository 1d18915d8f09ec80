package replay

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// History rebuilds the journals of a run's open functions from its events.
type History struct {
	functions map[string]*Recorded
	steps     map[string]*Record
	// closed has the units that are closing or have ended.
	closed, unknown, inFlight map[string]bool
}

// Recorded is an open function with its full journal.
type Recorded struct {
	Invocation
	// TaskName is that of its activations.
	TaskName string
	Records  []*Record
}

type event struct {
	Type, Step     string
	Steps          []string
	Seq            uint64
	TimestampMs    uint64 `json:"timestamp_ms"`
	IdempotencyKey string `json:"idempotency_key"`
	Unknown        bool
	Spec           Spec
	Queue          *struct{ Task, Version string }
	Error          *struct {
		Code, Message string
		Details       json.RawMessage
	}
	Input, Output, Child, Signal json.RawMessage
}

var (
	activationKey = regexp.MustCompile(`\.@\d+$`)
	attemptSuffix = regexp.MustCompile(`~\d+$`)
)

// NewHistory returns an empty history.
func NewHistory() *History {
	return &History{
		functions: map[string]*Recorded{}, steps: map[string]*Record{},
		closed: map[string]bool{}, unknown: map[string]bool{}, inFlight: map[string]bool{},
	}
}

// Add takes the next event.
func (h *History) Add(kind string, data []byte) error {
	if kind != "WorkflowRedriven" && kind != "ResultReleased" && !strings.HasPrefix(kind, "Step") {
		return nil
	}
	var e event
	if err := json.Unmarshal(data, &e); err != nil {
		return err
	}
	h.trackOutcome(&e)
	switch e.Type {
	case "StepAdded":
		h.steps[e.Step] = &Record{Step: e.Step, Spec: e.Spec}
	case "StepScheduled":
		h.onScheduled(&e)
	case "StepSucceeded", "StepFailed", "StepSkipped":
		h.onResult(&e)
	case "StepClosing", "StepCancelled":
		h.closed[e.Step] = true
	case "ResultReleased":
		if record := h.steps[e.Step]; record != nil {
			record.Seq = e.Seq
		}
	case "WorkflowRedriven":
		for _, key := range e.Steps {
			if record := h.steps[key]; record != nil {
				h.steps[key] = &Record{Step: key, Spec: record.Spec}
			}
			delete(h.closed, key)
		}
	}
	return nil
}

// trackOutcome follows the engine: an attempt in doubt, or a stop in flight, makes a step unknown until it succeeds.
func (h *History) trackOutcome(e *event) {
	switch e.Type {
	case "StepAdded":
		h.unknown[e.Step] = e.Spec.KeptUnknown
	case "StepDispatched", "StepScheduled":
		h.inFlight[e.Step] = e.Type == "StepDispatched" || e.Child != nil || e.Signal != nil
	case "StepSucceeded":
		h.inFlight[e.Step], h.unknown[e.Step] = false, false
	case "StepFailed", "StepCancelled", "StepSuspended", "StepAttemptFailed", "StepAttemptUncertain":
		isStopped := h.inFlight[e.Step] && (e.Type == "StepFailed" || e.Type == "StepCancelled")
		h.inFlight[e.Step] = false
		h.unknown[e.Step] = h.unknown[e.Step] || isStopped || e.Unknown || e.Type == "StepAttemptUncertain"
	}
}

// onScheduled takes the input and the seed from the first activation. A migration can change the version.
func (h *History) onScheduled(e *event) {
	if !activationKey.MatchString(e.Step) {
		return
	}
	path := ParentOf(e.Step)
	if h.functions[path] == nil {
		h.functions[path] = &Recorded{Path: path, Input: e.Input, Seed: e.IdempotencyKey}
	}
	if e.Queue != nil {
		h.functions[path].TaskName, h.functions[path].Version = e.Queue.Task, e.Queue.Version
	}
}

func (h *History) onResult(e *event) {
	h.closed[e.Step] = true
	added := h.steps[e.Step]
	if iterationOf(e.Step) > 0 && e.Error == nil {
		added = h.steps[ParentOf(e.Step)]
	}
	if added == nil {
		return
	}
	// A rerun keeps the clock readings of its origin.
	record := &Record{
		Step: e.Step, Spec: added.Spec, Seq: e.Seq, FinishedAtMs: cmp.Or(added.Spec.KeptAtMs, e.TimestampMs),
		Payload: e.Output,
	}
	if e.Error != nil {
		record.Error, record.Payload = &StepError{Code: e.Error.Code, Message: e.Error.Message}, e.Error.Details
		h.unknown[e.Step] = h.unknown[e.Step] || added.Spec.Kind == Workflow
	}
	h.steps[e.Step] = record
}

// OpenFunctions returns the functions that have not ended.
func (h *History) OpenFunctions() (open []*Recorded) {
	unknown := map[string]bool{}
	for key, isUnknown := range h.unknown {
		for ; isUnknown && key != ""; key = ParentOf(key) {
			unknown[key] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(h.steps)) {
		record := h.steps[key]
		if record.Error != nil {
			record.Error.Unknown = unknown[key]
		}
		for block := range blocksAround(key) {
			if function := h.functions[block]; function != nil {
				function.Records = append(function.Records, record)
				break
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(h.functions)) {
		if !h.closed[path] && !h.closed[attemptSuffix.ReplaceAllString(path, "")] {
			open = append(open, h.functions[path])
		}
	}
	return open
}
