package replay

import (
	"context"
	"fmt"
	"path"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// maxMisuses ends a loop that ignores the errors of a Flow that it must not use.
const maxMisuses = 1_000

var lastCoroutineID atomic.Uint64

// monitor holds the state that other goroutines share with a replay and its trials.
type monitor struct {
	fault   atomic.Pointer[Fault]
	onAbort func(*Fault)
	misuses atomic.Int32
	// running is the id of the coroutine that has the turn, or 0.
	running atomic.Uint64
	// deadline is that of the current turn, or nil between two runs.
	deadline atomic.Pointer[time.Time]
}

// abort fails the activation from any goroutine. The code stops at its next use of the Flow.
func (m *monitor) abort(message string) {
	fault := &Fault{Code: Invalid, Message: message}
	if m.fault.CompareAndSwap(nil, fault) && m.onAbort != nil {
		m.onAbort(fault)
	}
}

func (m *monitor) beginTurn(limit time.Duration) {
	if limit > 0 {
		m.deadline.Store(new(time.Now().Add(limit)))
	}
}

// watch aborts the replay if a turn exceeds the limit before stop is called.
func (m *monitor) watch(limit time.Duration) (stop func()) {
	if limit <= 0 {
		return func() {}
	}
	var timer atomic.Pointer[time.Timer]
	var isStopped atomic.Bool
	var review func()
	review = func() {
		switch left := time.Until(*m.deadline.Load()); {
		case isStopped.Load():
		case left > 0:
			timer.Store(time.AfterFunc(left, review))
		default:
			m.abort(fmt.Sprintf("the code at %s has not waited for a step within %s; move loops, I/O, locks and "+
				"channels into a step, and restart the worker if it is still busy", lineOf(m.running.Load()), limit))
		}
	}
	m.beginTurn(limit)
	timer.Store(time.AfterFunc(limit, review))
	return func() {
		isStopped.Store(true)
		timer.Load().Stop()
	}
}

// label marks the current goroutine in profiles, which lets lineOf find it.
func label(function string, id uint64) {
	labels := pprof.Labels("orbit_function", function, "orbit_coroutine", strconv.FormatUint(id, 10))
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), labels))
}

// lineOf returns the line of the application at which a coroutine runs or is blocked.
func lineOf(id uint64) string {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // A builder cannot fail.
	label := fmt.Sprintf(`"orbit_coroutine":"%d"`, id)
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		if !strings.Contains(stack, label) || !strings.Contains(stack, coroutineRoot) {
			continue
		}
		for line := range strings.Lines(stack) {
			fields := strings.Fields(line) // #, address, function, file:line
			if len(fields) >= 4 && strings.HasPrefix(fields[1], "0x") && !isStandard(fields[2]) &&
				isApplication(fields[2], fields[len(fields)-1]) {
				return loopLine(fields[1], path.Base(fields[len(fields)-1]))
			}
		}
	}
	return "an unknown line"
}

// loopLine corrects the line 1, which the compiler gives to the jump of an empty loop. The instruction before it has
// a real line.
func loopLine(address, source string) string {
	pc, err := strconv.ParseUint(address, 0, 64)
	function := runtime.FuncForPC(uintptr(pc))
	for ; err == nil && strings.HasSuffix(source, ":1") && function != nil && uintptr(pc) >= function.Entry(); pc-- {
		file, line := function.FileLine(uintptr(pc))
		source = fmt.Sprintf("%s:%d", path.Base(file), line)
	}
	return source
}

// isStandard recognises the packages of the standard library in which code typically blocks.
func isStandard(function string) bool {
	switch function[:max(0, strings.IndexAny(function, "./"))] {
	case "bufio", "context", "crypto", "database", "io", "net", "os", "sync", "syscall", "time":
		return true
	}
	return false
}
