package replay

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"
)

func spin(before func()) {
	before()
	//lint:ignore SA5002 It never runs.
	for {
	}
}

// A running loop could not be stopped, so the test takes its instructions from the line table.
func TestAnEmptyLoopIsReportedAtItsLine(t *testing.T) {
	function := runtime.FuncForPC(reflect.ValueOf(spin).Pointer())
	_, first := function.FileLine(function.Entry())
	for pc := function.Entry(); runtime.FuncForPC(pc) == function; pc++ {
		if _, line := function.FileLine(pc); line == 1 {
			got, want := loopLine(fmt.Sprintf("%#x", pc), "monitor_test.go:1"), fmt.Sprint("monitor_test.go:", first+3)
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
