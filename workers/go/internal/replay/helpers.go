package replay

import (
	"math"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"unsafe"
)

// A helper is a finished background coroutine whose result no code has read. If it has lost a Select or returned a
// value, and holds the signals of a single result, those go back to the buffer. A rewind must show that this is safe.

// returnsValue tells a helper from a listener. A zero value counts only if it is the payload of the signal.
func (co *coroutine) returnsValue(outcome *Outcome) bool {
	value := reflect.ValueOf(outcome.Value)
	if outcome.Err != nil || value.IsValid() && !value.IsZero() {
		return true
	}
	if co.held == nil || !value.IsValid() || value.Type().Size() == 0 {
		return false
	}
	data, err := co.replay.definition.Encode(outcome.Value)
	return err == nil && Digest(data) == Digest([]byte(co.held.signal.shortPayload))
}

// revokeHelper gives back the signal of a helper, and reports whether it could.
func (r *Replay) revokeHelper(f *Future) bool {
	co := f.co
	if f.finished == 0 || co.taken == nil || !r.mayRevoke(co.taken) {
		return false
	}
	isUnread := f.isLoser && !co.hasActed || co.hasReturnedValue && !f.hasFailed() && len(f.waiters) == 0
	if newest := co.held.signal; !isUnread || newest.holder != co || newest.isHandled {
		return false
	}
	it := stop{step: co.taken, helper: f}
	for signal := range co.held.unhandled() {
		it.waits = append(it.waits, signal.wait)
	}
	r.takeBack(it)
	co.taken, co.held = nil, nil
	return true
}

// Closure is the identity of a func value. One that two replays share has captured no variable of the function.
type Closure struct{ address unsafe.Pointer }

// ClosureOf takes a func.
func ClosureOf[F any](function F) Closure {
	return Closure{*(*unsafe.Pointer)(unsafe.Pointer(&function))}
}

// BodyClosure returns the closure through which the body of a step may read variables of the function. A method value
// with an input is taken to read only that input.
func BodyClosure[F any](body F, input []byte) Closure {
	name := runtime.FuncForPC(reflect.ValueOf(body).Pointer()).Name()
	if strings.HasSuffix(name, "-fm") && !isEmpty(string(input)) {
		return Closure{}
	}
	return ClosureOf(body)
}

func (r *Replay) noteClosure(closure Closure) {
	if r.rewinds.transcript != nil && closure != (Closure{}) {
		r.rewinds.closures[closure] = true
	}
}

// mayHaveRead reports whether code that the replay next does not run can have read a variable with these signals.
// That is the body of a step, or a finished block that is isolated.
func (r *Replay) mayHaveRead(next *Replay, waits []string, it stop) bool {
	holder := it.step.future
	if it.helper != nil {
		holder = it.helper
	}
	if holder != nil && next.rewinds.closures[holder.op.Closure] {
		return false
	}
	records := r.rewinds.transcript.records
	first := uint64(math.MaxUint64)
	for _, key := range append(slices.Clip(waits), it.step.key) {
		if record := records[key]; record != nil && record.Seq > 0 {
			first = min(first, record.Seq)
		}
	}
	for key, call := range r.rewinds.calls {
		if isAtOrBelow(key, it.step.key) || isAtOrBelow(it.step.key, key) || !r.hasRunAfter(key, first) {
			continue
		}
		isCapturing := call.closure != (Closure{}) && !next.rewinds.closures[call.closure]
		if call.spec.Kind == Inline && isCapturing ||
			r.definition.HasIsolatedBlocks && call.spec.Kind.isBlock() && (isCapturing || call.hasCodeBranch) {
			return true
		}
	}
	return false
}

// hasRunAfter reports whether a recorded step was still open after this seq. If some replays skip its finished block,
// it does not count, so that all decide alike.
func (r *Replay) hasRunAfter(key string, seq uint64) bool {
	records := r.rewinds.transcript.records
	skipsBlocks := r.definition.HasIsolatedBlocks || r.options.IsSampled
	for block := range blocksAround(key) {
		if record := records[block]; record != nil && record.Seq > 0 && (skipsBlocks || record.Seq <= seq) {
			return false
		}
	}
	return records[key] != nil && (records[key].Seq == 0 || records[key].Seq > seq)
}
