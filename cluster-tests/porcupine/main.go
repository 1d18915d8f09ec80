// Checks register histories with porcupine, and compares each result with the verdict of Orbit's checker.
//
// A line is {"exists": bool, "calls": [[begin, end, kind, from, to, answer], …]}. An end of 0 or an answer of -1
// means unknown. The tests of cluster-tests/src/linear.rs write these lines.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

const (
	write = iota
	read
	swap
)

type call [6]int64

type history struct {
	Exists bool
	Calls  []call
}

var register = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		now, call := state.(int64), input.(call)
		from, to, answer := call[3], call[4], call[5]
		switch call[2] {
		case write:
			return true, to
		case read:
			return answer < 0 || answer == now, now
		default:
			done := int64(0)
			after := now
			if now == from {
				done, after = 1, to
			}
			return answer < 0 || answer == done, after
		}
	},
}

func explained(calls []call) bool {
	operations := make([]porcupine.Operation, len(calls))
	for i, c := range calls {
		end := c[1]
		if end == 0 {
			end = math.MaxInt64
		}
		operations[i] = porcupine.Operation{ClientId: i, Input: c, Call: c[0], Output: nil, Return: end}
	}
	return porcupine.CheckOperations(register, operations)
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	var verdicts [2]int
	for lines.Scan() {
		var h history
		if err := json.Unmarshal(lines.Bytes(), &h); err != nil {
			fmt.Println("no history:", err)
			os.Exit(2)
		}
		if explained(h.Calls) != h.Exists {
			fmt.Println("porcupine says otherwise:", lines.Text())
			os.Exit(1)
		}
		if h.Exists {
			verdicts[1]++
		} else {
			verdicts[0]++
		}
	}
	if err := lines.Err(); err != nil || verdicts[0] < 100 || verdicts[1] < 100 {
		fmt.Println("too few histories of a kind:", verdicts, err)
		os.Exit(2)
	}
	fmt.Printf("porcupine agrees on %d histories that have an order, and %d that have none\n", verdicts[1], verdicts[0])
}
