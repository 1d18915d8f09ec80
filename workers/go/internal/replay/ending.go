package replay

import (
	"encoding/json"
	"math"
	"slices"
	"time"
)

// A return waits until the background code of its block has handled the signals that it has received. Meanwhile the
// block is ending: its code goes on, but gets no further signal.

// Beyond one of these, the code after a signal counts as an endless poll, which would hold the end for ever.
const (
	maxHandlingSteps  = 1_000
	maxRepeatedSleeps = 20
	maxRepeatedSleep  = time.Minute
)

// Each further signal may be an item in a queue. It allows one more repetition of a short sleep, and this many steps.
const stepsPerSignal = 100

// byHandler is the excerpt of a clock reading that the node does not hold, so that no later signal overtakes its
// handler.
const byHandler = "handler"

// isInHandler reports whether a signal has led to the running code, and that is not the main code.
func (co *coroutine) isInHandler() bool {
	if co.handling == nil || !co.descendsFrom(co.handling.listener) {
		// A handler may have woken it through a condition.
		return co.future != nil && co.replay.isSignalTurn
	}
	return co.future != nil || co.handling.listener != co.replay.root.block.main
}

// handling is the work that one signal has led to.
type handling struct {
	// listener has received the signal.
	listener *coroutine
	// consumer is the code that the listener has woken, if any. Any listener may fill its queue.
	consumer *coroutine
	steps    int64
	sleeps   map[string]int64
	// excess is the number of further signals without which it counts as an endless poll.
	excess int64
}

func (h *handling) onDelivery(step *Step) {
	h.steps++
	h.excess = max(h.excessAt(step), (h.steps-maxHandlingSteps+stepsPerSignal)/stepsPerSignal)
	if step.spec.Kind.isSleep() && !step.isTimeLimit() {
		if h.sleeps == nil {
			h.sleeps = map[string]int64{}
		}
		h.sleeps[namePath(step.key)]++
	}
}

func (h *handling) isEndless(step *Step) bool {
	received := h.listener.received
	if h.consumer != nil {
		received = h.listener.replay.received
	}
	return h.excessAt(step) > max(received-1, 0)
}

func (h *handling) excessAt(step *Step) int64 {
	if !step.spec.Kind.isSleep() || step.spec.Ms == nil || len(h.sleeps) == 0 {
		return h.excess
	}
	repeats := h.sleeps[namePath(step.key)]
	allowed := min(maxRepeatedSleeps, maxRepeatedSleep.Milliseconds()/max(*step.spec.Ms, 1))
	if repeats > 0 && allowed == 0 {
		return math.MaxInt64
	}
	return max(h.excess, repeats-allowed)
}

// isTimeLimit is true for a sleep that only bounds other steps.
func (s *Step) isTimeLimit() bool {
	isInBranch := s.parent.parent != nil && s.parent.parent.spec.Kind == Race && !s.parent.hasActed
	// After a signal inside the branch, a sleep is part of its handling.
	isInBranch = isInBranch && (s.handling == nil || !s.handling.listener.block.isInside(s.parent))
	return s.spec.Kind.isSleep() && (s.future.isSelected || s.parent.spec.Kind == Race || isInBranch)
}

// noteWait remembers the name paths of the blocks around a wait, because a replay may skip the finished ones.
func (r *Replay) noteWait(key string) {
	if ParentOf(key) == r.Path {
		return
	}
	if r.waitingBlocks == nil {
		r.waitingBlocks = map[string]bool{}
	}
	for block := range blocksAround(namePath(key)) {
		r.waitingBlocks[block] = true
	}
}

func (r *Replay) hasWaits(step *Step) bool {
	return step.spec.Kind.isBlock() && len(r.waitingBlocks) > 0 && r.waitingBlocks[namePath(step.key)]
}

func (r *Replay) noteSignal(step *Step, result *Record) {
	r.isSignalTurn = step.spec.Kind == Await || r.hasWaits(step) || step.isOfHandler
	// The result is no longer revocable if the signal has gone back already.
	if step.spec.Kind == Await && step.spec.Key == nil && step.returnsSignal && result.Error == nil {
		notePendingSignal(step)
	} else if step.spec.Kind != Await && step.handling != nil {
		step.handling.onDelivery(step)
	}
}

// onRead begins a handling if the result has brought a signal to the coroutine. The timeout of a wait counts as one,
// or a listener that reacts to it would be a loose end if the return happened to come at that moment.
func (r *Replay) onRead(co *coroutine, f *Future) {
	if !r.definition.HasSignals || f.hasFailed() && f.Kind() != Await {
		return
	}
	co.receive(f)
	co.takeWakeups(f)
	r.noteReceived(f)
	if f.co != nil {
		if f.co.handling != nil && f.co.handling.listener.descendsFrom(f.co) {
			co.handling = &handling{listener: co}
			co.received++
		}
		return
	}
	step := f.step
	if step == nil {
		return
	}
	if f.isSleep() && !f.isSelected && !slices.ContainsFunc(co.wakeups, (*wakeup).isInBackground) {
		co.hasSlept = true
	}
	// A block that begins in an ending one gets no signal.
	if step.spec.Kind == Await || r.hasWaits(step) && !(r.isEnding(step) && co.handling != nil) {
		co.handling = &handling{listener: co}
		if !f.hasFailed() {
			co.received++
			r.received++
		}
	}
}

func (r *Replay) isEnding(step *Step) bool {
	for block := step.parent; block != nil && r.endings.len() > 0; block = block.parent {
		if r.endings.has(block) {
			return true
		}
	}
	return false
}

// withholds is true if the code must not get this result.
func (r *Replay) withholds(step *Step, result *Record) bool {
	isUnrecorded := step.isPast && step.isNew && step.lateRoot != step
	isReturned := r.journal.returned[step.key] && result.Error == nil
	return isReturned || r.isEnding(step) && (step.bringsSignal(result) || isUnrecorded)
}

// bringsSignal is true if a result has a signal that no code has received. The code inside a scope has got its own.
func (s *Step) bringsSignal(result *Record) bool {
	if result == nil || !result.IsRevocable || s.future == nil {
		return false
	}
	f, payload := s.future, result.Payload
	for f.Kind() == Race {
		var output raceOutput
		_ = json.Unmarshal(payload, &output)
		winner := f.branchNamed(output.Winner)
		if winner < 0 {
			return true
		}
		f, payload = f.op.Branches[winner], output.Value
	}
	return !f.Kind().isBlock()
}

// endIdleBlocks ends the innermost block whose listeners are idle, and reports whether there was one.
func (r *Replay) endIdleBlocks() bool {
	if r.endings.len() == 0 || r.Fault() != nil {
		return false
	}
	endings := r.endings.sorted()
	slices.SortStableFunc(endings, func(a, b *Step) int { return b.depth - a.depth })
	for _, block := range endings {
		open := block.block.open.sorted()
		isBusy := func(step *Step) bool { return r.isBusy(step, block) }
		if len(open) == 0 || !r.isBehind(block) && !slices.ContainsFunc(open, isBusy) {
			r.finishBlock(block)
			return true
		}
	}
	return false
}

// isBehind is true if the first run has waited longer, for a reason that a replay may not see.
func (r *Replay) isBehind(block *Step) bool {
	switch {
	case block.isPast:
		return r.blockTrial != nil && r.blockTrial.missingIn[block.key] > 0
	case block == r.root:
		return !r.journal.isReplayed()
	}
	return !r.journal.isReplayedBelow(block.key)
}

func (r *Replay) isBusy(step, ending *Step) bool {
	switch {
	case r.rewinds.keepsResult(step):
		return true
	case r.journal.stopped[step.key] && step.block == nil:
		return false
	case isOwn(step.key), step.spec.Kind == Await, step.bringsSignal(step.result), step.isTimeLimit(), step.isCancelled:
		return false
	case step.future != nil && step.future.isGivenUp():
		return false
	case step.block != nil && step.block.open.len() > 0:
		return slices.ContainsFunc(step.block.open.sorted(), func(inner *Step) bool { return r.isBusy(inner, ending) })
	case step.block != nil && step.block.main != nil && !step.block.main.isDone: // It has no step to wait for.
		return false
	case step.block == nil && r.hasWaits(step):
		return true
	}
	return step.isOfListener(ending) && !step.handling.isEndless(step)
}

// isOfListener is true if the step handles a signal that the ending code has not waited for itself. The listener of a
// consumer may be outside the block.
func (s *Step) isOfListener(ending *Step) bool {
	h, main := s.handling, ending.block.main
	isInside := func(co *coroutine) bool { return co != nil && co != main && co.block.isInside(ending) }
	return h != nil && (isInside(h.listener) || isInside(h.consumer) && !h.listener.isMainAround(main))
}
