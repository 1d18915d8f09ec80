package replay

import (
	"cmp"
	"encoding/json"
	"slices"
)

// A probe is a trial in which stopped code is not stopped. Its further steps get the last result of their name, or a
// zero value, and no other code gets a result. A consumer then runs out of items, and a poll goes on for ever.

const (
	minProbeRounds  = 200
	maxProbeRounds  = 10_000
	roundsPerSignal = 20
	// The input and the results of the run may hold the items of a queue.
	roundsPerByte = 2
	// Each round visits all open steps.
	maxProbeVisits = 1_000_000
	// An action is endless if the code still begins it in this many last rounds.
	lastProbeRounds = 100
)

type probe struct {
	code    *stoppedCode
	omitted []*receipt
	// around has the paths of the code and its ancestors, and the keys of the blocks around it.
	around map[string]bool
	// round is 0 until the code is where it was stopped.
	round, rounds int
	// results has the last result of each name path, and outputs that of each block that has ended in a round.
	results map[string]*Record
	outputs map[*Step]*Record
	// actions has those of the code and its tasks.
	actions map[work]repeatedAction
	// hasFinishedItem means that it has come back to its first condition, or has returned without an error.
	hasFinishedItem          bool
	hasStarted, hasCondition bool
	// hasTimedOut means that a time limit has expired, at which the code may panic on purpose.
	hasTimedOut bool
	// pauseRound is the last round with a sleep or a wait, and newInputRound that in which an action's input changed.
	pauseRound, newInputRound int
}

// work is the name path of an action. signal is set if a handler inside the code has begun it for that signal.
type work struct{ path, signal string }

type repeatedAction struct {
	count, lastRound int
	lastInput        string
}

// probe runs the code without these signals. It returns nil if it cannot tell: beyond the limits, or if the run with
// all signals does not repeat or has a fault.
func (c *stoppedCode) probe(omitted []*receipt) *probe {
	r := c.co.replay
	if r.log.isFull || r.backlog.probedSteps > maxProbedSteps {
		return nil
	}
	p := &probe{
		code: c, omitted: omitted, around: map[string]bool{}, results: map[string]*Record{},
		outputs: map[*Step]*Record{}, actions: map[work]repeatedAction{},
		rounds: minProbeRounds + roundsPerByte*len(r.Input) + roundsPerSignal*len(c.signals),
	}
	for co := c.co; co != nil; co = co.parent {
		p.around[co.path] = true
	}
	for block := c.co.block; block != nil; block = block.parent {
		p.around[block.key] = true
	}
	var signals []*heldSignal
	for _, it := range omitted {
		signals = append(signals, &heldSignal{wait: it.wait})
	}
	trial := r.newScriptedTrial(signals)
	defer trial.Close()
	trial.probe = p
	p.cut(r.log.steps, trial.script)
	trial.runTurns()
	needed := p.rounds
	p.rounds = min(needed, maxProbeRounds, max(minProbeRounds, maxProbeVisits/(1+len(trial.open.byKey))))
	for p.round = 1; p.round <= p.rounds && p.answer(trial); p.round++ {
		trial.runTurns()
	}
	r.backlog.probedSteps += len(r.log.steps) + p.round
	hasFault := trial.Fault() != nil && !p.hasTimedOut
	isCutShort := p.rounds < needed && p.round > p.rounds
	if len(omitted) == 0 && (!p.hasStarted || hasFault || isCutShort && !p.actsLikePoll()) {
		return nil
	}
	return p
}

// cut removes the results that have stopped the code, and the later ones.
func (p *probe) cut(steps []*Step, s *script) {
	for _, step := range steps {
		endsRace := step.parent.spec.Kind == Race && p.around[step.parent.key]
		if !step.isDelivered || step.position > p.code.position || p.around[step.key] || endsRace {
			delete(s.results, step.key)
			continue
		}
		p.rounds += roundsPerByte * len(step.result.Payload)
		if step.result.Error == nil && !step.spec.Kind.isBlock() {
			p.results[namePath(step.key)] = step.result
		}
	}
}

// answer gives each open step of the code a result, and reports whether there was one.
func (p *probe) answer(trial *Replay) (hasAnswered bool) {
	var visit func(block *Step)
	visit = func(block *Step) {
		for _, step := range block.block.open.sorted() {
			if step.block != nil {
				visit(step)
			} else if step.result == nil && (p.outputs[step] != nil || p.covers(step.owner) && p.mayAnswer(step)) {
				trial.queue(step, p.resultOf(step), float64(trial.clock))
				hasAnswered = true
				p.hasTimedOut = p.hasTimedOut || step.isTimeLimit()
			}
		}
	}
	if trial.Fault() == nil && !trial.HasEnded() {
		visit(trial.root)
	}
	return hasAnswered
}

// mayAnswer is false for the wait of a listener that the code has started, which would fill its queue for ever. A block
// gets an omitted signal only if code waits for that block, as for an item with an approval.
func (p *probe) mayAnswer(step *Step) bool {
	if step.spec.Kind != Await || p.isCode(step.owner) {
		return true
	}
	isOmitted := func(it *receipt) bool { return it.wait == step.key }
	return step.owner.future == nil &&
		(len(step.owner.outerFuture().waiters) > 0 || !slices.ContainsFunc(p.omitted, isOmitted))
}

// resultOf also passes the result on to a race or repeat around the step, as the node does.
func (p *probe) resultOf(step *Step) *Record {
	result := Record{Step: step.key}
	if known := cmp.Or(p.outputs[step], p.results[namePath(step.key)]); known != nil {
		result.Payload, result.Error = known.Payload, known.Error
	} else {
		step.isSkipped, result.Payload = true, []byte("null")
	}
	if output := result; step.isIteration() {
		p.outputs[step.parent] = &output
	} else if step.parent.spec.Kind == Race && p.outputs[step.parent] == nil {
		output.Payload, _ = json.Marshal(raceOutput{Winner: step.name, Value: result.Payload})
		p.outputs[step.parent] = &output
	}
	return &result
}

func (p *probe) isCode(co *coroutine) bool { return co.identity() == p.code.co.identity() }

// covers is true for the code and its tasks, without its listeners.
func (p *probe) covers(co *coroutine) bool {
	for co != nil && !p.isCode(co) && (co.future == nil || co.received == 0) {
		co = co.parent
	}
	return co != nil && p.isCode(co)
}

// sparesFrom is true for a future whose cancel would stop the code.
func (p *probe) sparesFrom(f *Future) bool {
	return f.co != nil && p.around[f.co.path] || f.step != nil && p.around[f.step.key]
}

// onOutcome reports whether the end of this coroutine would stop the code.
func (p *probe) onOutcome(co *coroutine, outcome *Outcome) (isIgnored bool) {
	if !p.isCode(co) {
		return co.future == nil && p.around[co.block.key]
	}
	isLast := co.future != nil || !co.block.isIteration()
	p.hasFinishedItem = p.hasFinishedItem || isLast && outcome.Err == nil && outcome.Fault == nil
	return false
}

func (p *probe) onEnd(block *Step, end Entry) {
	if p.round == 0 || !p.covers(block.block.main) {
		return
	}
	p.outputs[block] = &Record{Payload: end.Payload}
	if end.Action == "fail" {
		p.outputs[block].Error = &StepError{Code: end.ErrorCode, Message: end.ErrorMessage}
	}
}

func (p *probe) onCondition(co *coroutine, at place) {
	if p.covers(co) {
		p.hasCondition = true
		p.hasFinishedItem = p.hasFinishedItem || p.round > 0 && at == p.code.co.firstPlace
	}
}

func (p *probe) onRequest(step *Step) {
	switch kind := step.spec.Kind; {
	case !p.covers(step.owner):
	case kind.isSleep() || kind == Await:
		p.pauseRound = p.round
	case kind.isAction():
		key := work{namePath(step.key), p.handledSignal(step)}
		action := p.actions[key]
		if action.lastInput != step.spec.Digest {
			p.newInputRound = p.round
		}
		p.actions[key] = repeatedAction{action.count + 1, p.round, step.spec.Digest}
	}
}

// handledSignal returns the name of the newest signal that a task of the code has received on the way to this step.
func (p *probe) handledSignal(step *Step) string {
	for _, it := range slices.Backward(step.receipts) {
		if step.owner.descendsFrom(it.receiver) && p.covers(it.receiver) && !p.isCode(it.receiver) {
			return it.signal
		}
	}
	return ""
}

func (p *probe) isLate(round int) bool { return round > p.rounds-lastProbeRounds }

// actsLikePoll is true if the code still pauses in the last rounds, and repeats its inputs.
func (p *probe) actsLikePoll() bool { return p.isLate(p.pauseRound) && !p.isLate(p.newInputRound) }

// finiteWork returns the actions that come to an end. It omits those of the handlers of a signal, which depend on that
// signal without any queue.
func (p *probe) finiteWork(signal string) (finite []work) {
	for key, action := range p.actions {
		if key.signal != signal && !p.isLate(action.lastRound) {
			finite = append(finite, key)
		}
	}
	return finite
}
