package replay

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"strings"
	"sync"
)

const (
	module = "orbit-sdk/orbit"
	// coroutineRoot is the outermost function of every coroutine.
	coroutineRoot = module + "/internal/replay.(*coroutine).main"
)

// caller describes the stack of a goroutine. Go has no goroutine ids, but only a coroutine has coroutineRoot.
type caller struct {
	// source is the innermost line outside the SDK and the runtime, such as order.go:12.
	source      string
	isCoroutine bool
	isPanicking bool
}

// frames caches a caller for each program counter.
var frames sync.Map

func inspectCaller() (c caller) {
	var buffer [48]uintptr
	for skip, count := 2, len(buffer); count == len(buffer); skip += count {
		count = runtime.Callers(skip, buffer[:])
		for _, pc := range buffer[:count] {
			frame := frameAt(pc)
			if c.source == "" {
				c.source = frame.source
			}
			c.isCoroutine = c.isCoroutine || frame.isCoroutine
			c.isPanicking = c.isPanicking || frame.isPanicking
		}
	}
	return c
}

func frameAt(pc uintptr) *caller {
	if known, ok := frames.Load(pc); ok {
		return known.(*caller)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	c := &caller{isCoroutine: frame.Function == coroutineRoot, isPanicking: frame.Function == "runtime.gopanic"}
	if isApplication(frame.Function, frame.File) {
		c.source = fmt.Sprintf("%s:%d", path.Base(frame.File), frame.Line)
	}
	frames.Store(pc, c)
	return c
}

func isApplication(function, file string) bool {
	for _, prefix := range []string{module + ".", module + "/internal/", "runtime.", "internal/", "sync."} {
		if strings.HasPrefix(function, prefix) {
			return strings.Contains(file, "_test.go")
		}
	}
	return true
}

// SourceLine returns the innermost line of the application on the caller's stack.
func SourceLine() string { return inspectCaller().source }

// SourceOf returns the line at which a function begins. It is empty for a method value, whose wrapper has none.
func SourceOf(function any) string {
	entry := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if entry == nil {
		return ""
	}
	file, line := entry.FileLine(entry.Entry())
	if !strings.HasSuffix(file, ".go") {
		return ""
	}
	return fmt.Sprintf("%s:%d", path.Base(file), line)
}
