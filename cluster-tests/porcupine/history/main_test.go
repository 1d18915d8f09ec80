package main

import (
	"testing"

	"github.com/anishathalye/porcupine"
)

type object = map[string]any

// swap has an unknown outcome if end is 0.
func swap(call, end int64, from, to any) operation {
	op := operation{Name: "signal", Input: object{"from": from, "to": to}, Call: call, Outcome: "unknown"}
	if end > 0 {
		op.Outcome, op.Status, op.Return = "answered", 200, end
	}
	return op
}

func query(call int64, value any) operation {
	return operation{Name: "query", Output: object{"value": value}, Call: call, Return: call + 1, Status: 200}
}

func history(call int64, signals ...operation) operation {
	events := []any{object{"seq": 1.0}}
	for _, signal := range signals {
		events = append(events, object{"type": "SignalReceived", "payload": signal.Input})
	}
	return operation{Name: "history", Output: object{"events": events}, Call: call, Return: call + 1, Status: 200}
}

func TestVerdicts(t *testing.T) {
	first, second, unknown := swap(1, 2, nil, 1), swap(3, 4, 1, 2), swap(1, 0, nil, 1)
	cases := []struct {
		name       string
		operations []operation
		want       porcupine.CheckResult
	}{
		{"current read", []operation{first, second, query(5, 2)}, porcupine.Ok},
		{"stale read", []operation{first, second, query(5, 1)}, porcupine.Illegal},
		{"failed comparison", []operation{second, query(5, 2)}, porcupine.Illegal},
		{"late unknown write", []operation{unknown, query(3, nil), query(5, 1)}, porcupine.Ok},
		{"acknowledged retry", []operation{unknown, swap(3, 4, nil, 1), query(5, nil)}, porcupine.Illegal},
		{"deduplicated retry", []operation{unknown, swap(3, 4, nil, 1), history(5, first)}, porcupine.Ok},
		{"lost append", []operation{first, second, history(5, first)}, porcupine.Illegal},
		{"reordered appends", []operation{first, second, history(5, second, first)}, porcupine.Illegal},
	}
	for _, c := range cases {
		if got := check(c.operations); len(got) != 1 || got[0].Result != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
