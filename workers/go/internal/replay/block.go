package replay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

const (
	maxCodeBytes    = 200
	maxMessageBytes = 8 << 10
)

// Iteration is the result of one iteration of a repeat.
type Iteration struct {
	Done  bool            `json:"done"`
	Value json.RawMessage `json:"value"`
}

func (r *Replay) enterOperation(co *coroutine, f *Future) {
	switch step, op := f.step, &f.op; op.Spec.Kind {
	case Scope:
		r.enterBlock(step, func() Outcome { return op.Code(step.spec.Excerpt) })
	case Race:
		r.enterRace(co, f)
	case Repeat:
		r.openBlock(step)
		first := 1
		if r.past == nil {
			first = cmp.Or(r.journal.lastIterations[step.key], 1)
		}
		r.iterate(step, op, first, op.State)
	}
}

func (r *Replay) enterBlock(step *Step, code Code) {
	r.openBlock(step)
	step.block.main = r.spawn(step, nil, code)
	step.lastMain = step.block.main
}

// iterate begins an iteration. The engine adds those by itself.
func (r *Replay) iterate(repeat *Step, op *Operation, number int, state []byte) {
	step := newStep(fmt.Sprintf("%s#%d", repeat.key, number), repeat.spec, repeat)
	step.owner, step.handling, step.receipts = repeat.owner, repeat.handling, repeat.receipts
	step.onResult = func(result *Record) {
		var iteration Iteration
		if result.Error == nil && json.Unmarshal(result.Payload, &iteration) == nil && !iteration.Done {
			r.iterate(repeat, op, number+1, iteration.Value)
		} else {
			repeat.handling = step.handling
			r.leave(repeat)
		}
	}
	r.track(step, r.journal.take(step.key))
	if r.mayEnter(step) {
		r.enterBlock(step, func() Outcome { return op.Iterate(state, number) })
		step.block.main.parent = repeat.owner
		if previous := repeat.lastMain; previous != nil {
			step.lastMain.held, step.lastMain.inherited = previous.held, previous.inherited
			if step.lastMain.consumer = previous.consumer; len(previous.wakeups) > 0 {
				step.handling, step.lastMain.handling = previous.handling, previous.handling
			}
		}
		repeat.lastMain = step.lastMain
	}
}

// onOutcome runs in a coroutine whose code has ended.
func (r *Replay) onOutcome(co *coroutine, outcome Outcome) {
	step := co.block
	step.block.coroutines.delete(co)
	co.passOnHandling()
	switch {
	case r.probe != nil && r.probe.onOutcome(co, &outcome):
	case outcome.IsPanic:
		// It replaces the report of a deferred call that has used the Flow meanwhile.
		r.fault = nil
		r.fail(outcome.Fault.in(step))
	case r.Fault() != nil:
	case outcome.Continues && co != r.root.block.main:
		r.invalid("the code at %s continues as new inside a block or orbit.Go; only the function itself can",
			r.continuation)
	case co.future != nil:
		r.refuseUnstarted(co, &outcome)
		co.hasReturnedValue = co.returnsValue(&outcome)
		co.future.finish(Result{Outcome: &outcome})
	case outcome.Fault != nil:
		r.fail(outcome.Fault.in(step))
	case outcome.Cause != "":
		r.end(step, Entry{Action: "fail", Cause: outcome.Cause})
	case outcome.Failure != nil:
		r.endWithFailure(step, &outcome)
	default:
		r.refuseUnstarted(co, &outcome)
		step.block.outcome = &outcome
		if outcome.Continues {
			r.noteNextInput(outcome.Value)
		}
		r.endings.add(step)
	}
}

// in names the block whose code has ended with the fault.
func (f Fault) in(block *Step) *Fault {
	f.Message = fmt.Sprintf("%s: %s", block, f.Message)
	return &f
}

func (r *Replay) endWithFailure(step *Step, outcome *Outcome) {
	if len(outcome.Details) > r.MaxPayloadBytes {
		r.invalid("%s: %s", step, r.tooLarge("failure", outcome.Details))
		return
	}
	cut := func(text string, size int) string { return strings.ToValidUTF8(text[:min(len(text), size)], "?") }
	r.end(step, Entry{
		Action: "fail", Payload: outcome.Details,
		ErrorCode: cut(outcome.Failure.Code, maxCodeBytes), ErrorMessage: cut(outcome.Failure.Message, maxMessageBytes),
	})
}

func (r *Replay) end(step *Step, entry Entry) {
	switch {
	case entry.Action != "fail":
		r.returnUnread(step)
		r.noteStopsIn(step)
		r.noteEnd(step, entry)
	case step.parent != nil && step.parent.spec.Kind == Race:
		r.cancelWaits(step.parent) // A branch fails its race, and so the other branches.
	default:
		r.cancelWaits(step)
	}
	if entry.Action == "fail" {
		step.markFailed()
	}
	r.noteResult(step, entry)
	if r.probe != nil {
		r.probe.onEnd(step, entry)
	}
	if step == r.root {
		r.reviewLastStops(entry)
	}
	entry.Step = step.key
	r.push(step, entry)
	if len(step.block.counts) == 0 && step.isNew {
		if iterationOf(step.key) > 0 {
			step.parent.spec.Excerpt = withoutSteps
		} else if step.spec.Excerpt == "" {
			step.spec.Excerpt = withoutSteps
		}
	}
	r.leave(step)
}

func (s *Step) markFailed() {
	s.hasFailed = true
	if s.parent != nil && (s.isIteration() || s.parent.spec.Kind == Race) {
		s.parent.markFailed()
	}
}

// NoteContinuation notes that the code has created the error with which it continues as new.
func (r *Replay) NoteContinuation() {
	if co, source := r.enter(forStep); co != nil {
		r.continuation = source
	}
}

// finishBlock sends the return of a block, or the continuation of the function. The value is encoded only now, so
// that it has what the listeners have added to it.
func (r *Replay) finishBlock(step *Step) {
	outcome := step.block.outcome
	data, err := r.encodeOutcome(outcome)
	problem := r.looseEnd(step)
	subject, what := step.String(), "result"
	if outcome.Continues {
		subject, what = "the ContinueAsNew at "+r.continuation, "input"
	}
	switch {
	case problem != "":
	case errors.Is(err, errInputPanics):
		problem = fmt.Sprintf("%s: %v", subject, err)
	case err != nil:
		problem = fmt.Sprintf("%s: its %s is not JSON: %v", subject, what, err)
	case len(data) > r.MaxPayloadBytes:
		problem = fmt.Sprintf("%s: %s", subject, r.tooLarge(what, data))
	case step == r.root && r.continuation != "" && !outcome.Continues:
		problem = fmt.Sprintf("the code at %s does not return the error of ContinueAsNew", r.continuation)
	case outcome.Continues && r.isStale(outcome.Value, data):
		problem = subject + " took its input before a listener had finished, so the next run would lack its " +
			"change; pass a func, as in f.ContinueAsNew(func() State { return state }), which is called when the " +
			"listeners are idle"
	}
	switch {
	case problem != "" && !step.isPast && r.blockTrial == nil && r.script == nil:
		r.invalid("%s", problem)
	case outcome.Continues:
		r.continueAsNew(data)
	default:
		r.listUnfinished(step)
		r.end(step, Entry{Action: "return", Payload: data})
	}
}

func continuationWith(input []byte) Entry { return Entry{Action: "add", Payload: input} }

func (r *Replay) continueAsNew(input []byte) {
	r.listUnfinished(r.root)
	r.returnUnread(r.root)
	r.noteStopsIn(r.root)
	r.noteEnd(r.root, continuationWith(input))
	r.noteResult(r.root, continuationWith(input))
	spec := Spec{Kind: ContinueAsNew, Digest: Digest(input), Source: r.continuation}
	step := newStep(r.Path+".continue_as_new@1", spec, r.root)
	if r.journal.take(step.key) == nil {
		r.push(step, Entry{Action: "add", Step: step.key, Payload: input})
	}
	r.leave(r.root)
}
