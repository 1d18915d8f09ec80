package replay

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A signal has its effect on the code's variables once. So before an entry gives back a signal that the code has
// received, the function is rewound: a new replay runs the transcript without that signal, and replaces this one.
// If the new replay differs in a recorded step, or does not give the signal back, the signal stays consumed. It also
// does if the body of a step may have read it.

// keptSignal is the name of an action without an effect. The node returns no signal that an action has followed.
const keptSignal = "kept_signal"

// rewinds is the state from which a replay decides on a rewind.
type rewinds struct {
	transcript *transcript
	// omitted maps each wait whose signal goes back to the stopped step: that wait, or a block around it.
	omitted map[string]string
	// kept has the stopped steps that must not give their signals back.
	kept map[string]bool
	// calls has the requested steps, results the digests of the blocks' results, and received the clock at which
	// the code has read each wait.
	calls    map[string]call
	results  map[string]string
	received map[string]int
	closures map[Closure]bool
	// stops has the steps with received signals that the withheld entries stop.
	stops []stop
	// isCatchingUp is true until a new replay has reached the place of the old one.
	isCatchingUp bool
}

type call struct {
	spec    *Spec
	clock   int
	closure Closure
	// isRequired marks an action, or a step of the main code. hasCodeBranch marks a race with a body or a block.
	isRequired, hasCodeBranch bool
}

func (c call) isLike(other call) bool {
	a, b := c.spec, other.spec
	return a.Kind == b.Kind && a.Target == b.Target && a.Digest == b.Digest && a.hasTimesOf(b)
}

type stop struct {
	step *Step
	// byReturn means that the end of its block stops it, and no cancel.
	byReturn bool
	// helper holds its result, with the signals of these waits.
	helper *Future
	waits  []string
}

func (w *rewinds) begin(records []*Record) {
	w.calls, w.results, w.received = map[string]call{}, map[string]string{}, map[string]int{}
	w.closures = map[Closure]bool{}
	if w.transcript == nil {
		w.transcript, w.omitted, w.kept = newTranscript(records), map[string]string{}, map[string]bool{}
	}
}

// trimTranscript bounds the memory of a long run. If that needs a rewind after all, it restarts its activation.
func (r *Replay) trimTranscript() {
	if t := r.rewinds.transcript; t != nil && t.bytes > maxCopyBytes && !t.isNeeded && !r.options.IsTest {
		r.rewinds = rewinds{}
	}
}

func (r *Replay) noteCall(step *Step, op *Operation) {
	if r.rewinds.calls == nil {
		return
	}
	r.clock++
	r.noteClosure(op.Closure)
	hasCode := func(f *Future) bool { return f.Kind() == Inline || f.Kind().isBlock() }
	r.rewinds.calls[step.key] = call{
		spec: new(step.spec), clock: r.clock, closure: op.Closure,
		isRequired:    step.spec.Kind.isAction() || step.owner.isMain(),
		hasCodeBranch: slices.ContainsFunc(op.Branches, hasCode),
	}
}

func (r *Replay) noteResult(block *Step, end Entry) {
	if r.rewinds.results != nil {
		r.rewinds.results[block.key] = digestOfEnd(end)
	}
}

// digestOfEnd also tells a return from a failure and a continuation.
func digestOfEnd(end Entry) string {
	return end.Action + " " + end.ErrorCode + " " + Digest(end.Payload)
}

// noteReceived runs when the code reads a future.
func (r *Replay) noteReceived(f *Future) {
	for f.Kind() == Race && f.result.Winner >= 0 {
		f = f.op.Branches[f.result.Winner]
	}
	if f.Kind() != Await || f.step == nil || f.hasFailed() || f.step.spec.Key != nil || !f.step.returnsSignal {
		return
	}
	for step := f.step; step != nil; step = step.parent {
		step.hasReceived = true
	}
	if r.rewinds.transcript != nil {
		r.clock++
		r.rewinds.received[f.step.key] = r.clock
	}
}

func (r *Replay) noteStop(it stop) {
	mayStore := it.helper != nil || it.step.hasReceived && !r.definition.HasIsolatedBlocks
	if (mayStore || r.journal.stopped[it.step.key]) && !r.isTrial && !it.step.parent.isOver() {
		r.rewinds.stops = append(r.rewinds.stops, it)
	}
}

// noteStopsIn precedes the return of a block, and a continuation.
func (r *Replay) noteStopsIn(block *Step) {
	if !r.definition.HasSignals {
		return
	}
	for _, step := range block.block.open.sorted() {
		if !block.isPast && step.spec.Kind.isBlock() {
			r.noteStop(stop{step: step, byReturn: true})
		}
	}
}

// reviewLastStops precedes the entry that ends the function. After a return, no wait can take a signal again, so only
// a helper needs a rewind, to show that the result does not have its signal. After a failure, a redrive continues the
// stopped blocks with their signals. So the failure stops them in place of their cancels, and returns no signal.
func (r *Replay) reviewLastStops(end Entry) {
	var remaining []stop
	for _, it := range r.rewinds.stops {
		switch {
		case end.Action != "fail" && (it.helper != nil || r.journal.stopped[it.step.key]):
			remaining = append(remaining, it)
		case end.Action != "fail" || it.step.spec.Kind == Await:
		case it.byReturn:
			remaining = append(remaining, it)
		default:
			r.outbox.withheld = slices.DeleteFunc(r.outbox.withheld, func(other item) bool {
				return other.entry.Action == "cancel" && other.entry.Step == it.step.key
			})
		}
	}
	r.rewinds.stops = remaining
}

// keepsResult is true for a block that has returned, and whose result a cancel or a return must not take back.
func (w *rewinds) keepsResult(step *Step) bool {
	if !w.kept[step.key] {
		return false
	}
	hasEnded, _ := w.transcript.outcome(step.key)
	return hasEnded
}

func isAtOrBelow(key, block string) bool {
	rest, ok := strings.CutPrefix(key, block)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '#')
}

// rewind runs when the code is blocked. It returns the replay that replaces this one, or nil.
func (r *Replay) rewind() *Replay {
	w := &r.rewinds
	if len(w.stops) == 0 || r.Fault() != nil || r.needsRestart || !r.journal.isReplayed() {
		return nil
	}
	if w.transcript == nil {
		r.needsRestart = true
		return nil
	}
	w.transcript.isNeeded = true
	for _, it := range w.stops {
		if w.kept[it.step.key] {
			continue
		}
		r.releaseEnd(it.step)
		waits, isCertain := w.signalsReturnedBy(it)
		if len(waits) == 0 {
			waits = it.waits // The replay has not entered the block of the helper.
		}
		if len(waits) == 0 {
			continue
		}
		var next *Replay
		var isUsed bool
		if isCertain && !slices.ContainsFunc(waits, r.isListed) {
			next, isUsed = r.replayWithout(waits, it)
		}
		if next != nil {
			r.recordOmission(waits, it)
			return next
		}
		r.keep(waits, it.step)
		// The review at the end of a helper's block shows whether a signal that the code has used is handled.
		if it.helper == nil || !isUsed {
			for _, wait := range waits {
				r.releaseOwn(it.step.parent.key, unhandledSignal, Value, wait)
			}
		}
		return r.replayTranscript(w.omitted)
	}
	w.stops = nil
	return nil
}

// releaseEnd releases the entries with which a stopped block has ended. The node returns more signals of a finished
// block than of an open one, and a replay without them would not end it.
func (r *Replay) releaseEnd(block *Step) {
	if !block.spec.Kind.isBlock() {
		return
	}
	var inside, others []item
	for _, it := range r.outbox.withheld {
		if it.step.isInside(block) && (it.step != block || it.entry.Action != "cancel") {
			inside = append(inside, it)
		} else {
			others = append(others, it)
		}
	}
	isEnd := func(it item) bool { return it.entry.Action == "return" || it.entry.Action == "fail" }
	if slices.ContainsFunc(inside, isEnd) {
		r.outbox.withheld = inside
		r.release()
		r.outbox.withheld = others
	}
}

// signalsReturnedBy applies the node's rules to the received signals of a stopped step. The answer is uncertain if
// an action has overlapped a wait, because the node compares the start of the action with the end of the wait.
func (w *rewinds) signalsReturnedBy(it stop) (waits []string, isCertain bool) {
	top, t := it.step.key, w.transcript
	hasEnded, hasSucceeded := t.outcome(top)
	var lastAction int
	var lastActionEnd uint64
	lastWaits := map[string]int{}
	for key, call := range w.calls {
		switch record := t.records[key]; {
		case !isAtOrBelow(key, top):
		case call.spec.Kind.isAction() || call.spec.Compensate != nil:
			lastAction = max(lastAction, call.clock)
			if key != top && record != nil {
				lastActionEnd = max(lastActionEnd, record.Seq-1) // The 0 of an open step wraps around.
			}
		case call.spec.Kind == Await && record != nil:
			lastWaits[call.spec.Target] = max(lastWaits[call.spec.Target], call.clock)
		}
	}
	if hasEnded && (!hasSucceeded || lastAction > 0 && !it.byReturn) {
		return nil, true
	}
	isCertain = true
	for wait, clock := range w.received {
		if isAtOrBelow(wait, top) && clock > lastAction && (hasEnded || clock > lastWaits[w.calls[wait].spec.Target]) {
			waits = append(waits, wait)
			isCertain = isCertain && (lastActionEnd == 0 || lastActionEnd < t.records[wait].Seq)
		}
	}
	slices.Sort(waits)
	return waits, isCertain
}

// replayWithout returns a replay that omits the signals of these waits, or nil if the code may have used them.
// isUsed means that the replay has shown a use.
func (r *Replay) replayWithout(waits []string, it stop) (next *Replay, isUsed bool) {
	stopped := it.step
	omitted := maps.Clone(r.rewinds.omitted)
	for _, wait := range waits {
		omitted[wait] = stopped.key
	}
	next = r.replayTranscript(omitted)
	isUsed = !r.agreesWith(next, it)
	isStopped := slices.ContainsFunc(next.rewinds.stops, func(other stop) bool { return other.step.key == stopped.key })
	if next.Fault() != nil || !next.journal.isReplayed() || !isStopped || isUsed || r.mayHaveRead(next, waits, it) {
		next.Close()
		return nil, isUsed
	}
	return next, false
}

// agreesWith compares the inputs, times and results that are recorded outside the stopped step. A replay by itself
// checks no times, no published values, and nothing in finished blocks. Both replays run the same code, so an edit of a
// duration is no difference. The result of a helper's block counts even if it is not recorded yet.
func (r *Replay) agreesWith(next *Replay, it stop) bool {
	t, stopped := r.rewinds.transcript, it.step
	for key, call := range r.rewinds.calls {
		other, isRequested := next.rewinds.calls[key]
		isChanged := isRequested && !call.isLike(other)
		isMissing := !isRequested && call.spec.Kind.isAction() && !r.options.IsSampled
		if (isChanged || isMissing) && t.records[key] != nil && !isAtOrBelow(key, stopped.key) {
			return false
		}
	}
	for key, digest := range r.rewinds.results {
		other, hasReturned := next.rewinds.results[key]
		_, hasSucceeded := t.outcome(key)
		if (hasSucceeded || it.helper != nil && it.helper.co.block.key == key) && hasReturned && other != digest {
			return false
		}
	}
	return true
}

// keep has a stopped step keep the signals of these waits in the next replay.
func (r *Replay) keep(waits []string, stopped *Step) {
	w := &r.rewinds
	w.kept[stopped.key] = true
	if hasEnded, _ := w.transcript.outcome(stopped.key); !hasEnded {
		r.releaseOwn(w.transcript.openScope(stopped.key, waits[0]), keptSignal, Attributes, waits[0])
	}
}

// openScope returns a scope or iteration at or below an open block, to which a step can be added.
func (t *transcript) openScope(block, wait string) string {
	switch t.records[block].Spec.Kind {
	case Race:
		branch := wait
		for ParentOf(branch) != block {
			branch = ParentOf(branch)
		}
		return t.openScope(branch, wait)
	case Repeat:
		number := 0
		for key := range t.records {
			if ParentOf(key) == block {
				number = max(number, iterationOf(key))
			}
		}
		for hasEnded := true; hasEnded; {
			number++
			hasEnded, _ = t.outcome(fmt.Sprintf("%s#%d", block, number))
		}
		return fmt.Sprintf("%s#%d", block, number)
	}
	return block
}

func ownKey(scope, name, wait string) string { return scope + "." + name + "@u" + Hash(wait) }

// ownStep returns a step of the SDK about a wait, and the entry that adds it.
func (r *Replay) ownStep(scope, name string, kind Kind, wait string) (*Step, Entry) {
	input := []byte("{}")
	if kind == Value {
		input, _ = json.Marshal(wait) // A string cannot fail.
	}
	step := &Step{key: ownKey(scope, name, wait), spec: Spec{Kind: kind, Digest: Digest(input), Source: "orbit-sdk"}}
	if r.unverified == nil {
		step.spec.BuildID = r.options.BuildID
	}
	return step, Entry{Action: "add", Step: step.key, Payload: input, Seen: r.seen}
}

// releaseOwn adds such a step ahead of all withheld entries.
func (r *Replay) releaseOwn(scope, name string, kind Kind, wait string) {
	step, entry := r.ownStep(scope, name, kind, wait)
	if t := r.rewinds.transcript; t == nil || t.records[step.key] == nil {
		r.releaseItem(item{step, entry})
	}
}

// replayTranscript returns a new replay whose code has run until it is blocked.
func (r *Replay) replayTranscript(omitted map[string]string) *Replay {
	w := &r.rewinds
	next := New(r.definition, r.Invocation, w.transcript.list(), r.options)
	next.monitor, next.waitingBlocks = r.monitor, r.waitingBlocks
	next.rewinds = rewinds{transcript: w.transcript, omitted: omitted, kept: w.kept, isCatchingUp: true}
	next.advance()
	next.rewinds.isCatchingUp = false
	return next
}

// handOver passes on what the journal does not show, and ends the code of this replay.
func (r *Replay) handOver(next *Replay) {
	next.outbox.released, next.applied = r.outbox.released, r.applied
	for key, step := range next.open.byKey {
		if old := r.open.byKey[key]; old != nil {
			step.isConfirmed = old.isConfirmed
			next.SetRunning(key, old.isRunning)
		}
	}
	r.close()
}
