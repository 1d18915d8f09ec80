// Checks the client history of a chaos run for linearizability.
//
// It reads a JSON array of operations (cluster-tests/src/operation.rs) and prints a JSON array with one result per
// execution and model. It shares no code with Orbit's own checker.
package main

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchTimeout = time.Minute

type operation struct {
	Name, Key, Outcome string
	Input, Output      any
	Call               int64 `json:"call_ns"`
	Return             int64 `json:"return_ns"`
	Status             int
}

type result struct {
	Model  string                `json:"model"`
	Key    string                `json:"key"`
	Result porcupine.CheckResult `json:"result"`
}

// A step is a write, which maps a state to the next one, or a read of the whole state.
type step struct {
	write func(state string) string
	read  string
}

// A model turns the operations that concern it into steps.
type model struct {
	name, initial string
	step          func(operation) (step, bool)
}

var models = []model{{"register", "null", registerStep}, {"log", "", logStep}}

// registerStep: a signal {from, to} is a compare-and-set, and a query is a read.
func registerStep(op operation) (step, bool) {
	if op.Name == "query" && op.Status == 200 {
		return step{read: canonical(field(op.Output, "value"))}, true
	}
	swap, _ := op.Input.(map[string]any)
	from, hasFrom := swap["from"]
	to, hasTo := swap["to"]
	write := func(state string) string {
		if state == canonical(from) {
			return canonical(to)
		}
		return state
	}
	return step{write: write}, isSignal(op) && hasFrom && hasTo
}

// logStep: a signal appends its payload, and a history of the first run that fits on one page is a read.
func logStep(op operation) (step, bool) {
	if isSignal(op) {
		return step{write: func(state string) string { return state + canonical(op.Input) + "\n" }}, true
	}
	events, _ := field(op.Output, "events").([]any)
	run, _ := field(op.Output, "run").(float64)
	whole := len(events) > 0 && field(events[0], "seq") == 1.0 && field(op.Output, "next") == nil
	if op.Name != "history" || op.Status != 200 || run > 1 || !whole {
		return step{}, false
	}
	var log strings.Builder
	for _, event := range events {
		if field(event, "type") == "SignalReceived" {
			log.WriteString(canonical(field(event, "payload")) + "\n")
		}
	}
	return step{read: log.String()}, true
}

// isSignal reports whether op is a signal that took effect, or may have.
func isSignal(op operation) bool {
	return op.Name == "signal" && (op.Status == 200 || op.Outcome == "unknown")
}

func field(value any, name string) any {
	object, _ := value.(map[string]any)
	return object[name]
}

func canonical(value any) string {
	// A decoded value always encodes, with sorted keys.
	text, _ := json.Marshal(value)
	return string(text)
}

// histories groups the model's steps by execution, and omits executions that were never read. Retries of a signal are
// deduplicated, so they form one step from the first call to the first response.
func (m model) histories(operations []operation) map[string][]porcupine.Operation {
	all, read := map[string][]porcupine.Operation{}, map[string]bool{}
	signals := map[[2]string]int{}
	for _, op := range operations {
		s, relevant := m.step(op)
		if !relevant {
			continue
		}
		if op.Outcome == "unknown" {
			op.Return = math.MaxInt64
		}
		signal := [2]string{op.Key, canonical(op.Input)}
		if s.write == nil {
			read[op.Key] = true
		} else if index, retry := signals[signal]; retry {
			mergeRetry(&all[op.Key][index], op)
			continue
		} else {
			signals[signal] = len(all[op.Key])
		}
		all[op.Key] = append(all[op.Key], porcupine.Operation{Input: s, Call: op.Call, Return: op.Return})
	}
	for key := range all {
		if !read[key] {
			delete(all, key)
		}
	}
	return all
}

func mergeRetry(first *porcupine.Operation, retry operation) {
	if retry.Call < first.Call {
		first.Call = retry.Call
	}
	if retry.Return < first.Return {
		first.Return = retry.Return
	}
}

func (m model) check(history []porcupine.Operation) porcupine.CheckResult {
	specification := porcupine.Model{
		Init: func() any { return m.initial },
		Step: func(state, input, _ any) (bool, any) {
			if s := input.(step); s.write != nil {
				return true, s.write(state.(string))
			}
			return input.(step).read == state, state
		},
	}
	return porcupine.CheckOperationsTimeout(specification, history, searchTimeout)
}

func check(operations []operation) []result {
	results := []result{}
	for _, m := range models {
		for key, history := range m.histories(operations) {
			results = append(results, result{m.name, key, m.check(history)})
		}
	}
	return results
}

func main() {
	var operations []operation
	err := json.NewDecoder(os.Stdin).Decode(&operations)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(check(operations))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}
