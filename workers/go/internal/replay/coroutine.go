package replay

import (
	"fmt"
	"runtime"
	"strconv"
	"sync"
)

// Outcome is the way in which a piece of code has ended.
type Outcome struct {
	Value any
	// Err is the error that the code has returned. The fields below say what it means at the end of a block.
	Err error
	// Cause is the key of the failed step whose error the code passes on.
	Cause string
	// Failure is the code's failure, and Details its JSON.
	Failure *StepError
	Details []byte
	// Continues means that Value is the input of the next run.
	Continues bool
	Fault     *Fault
	// IsPanic means that no other code may handle the Fault.
	IsPanic bool
}

// Code is the body of a block or of a background coroutine. It must recover from panics.
type Code func() Outcome

// coroutine is a goroutine that runs only while the scheduler waits for it.
type coroutine struct {
	replay *Replay
	id     uint64
	code   Code
	block  *Step
	// parent has started it. future is nil for the code of a block.
	parent *coroutine
	future *Future
	// resume is nil until the goroutine starts.
	resume chan struct{}

	isQueued, isKilled, isUnwinding, isDone bool
	// awaited has the futures on which it is blocked.
	awaited []*Future
	// unstarted has the futures that it has created, oldest first. Started ones are removed from the front.
	unstarted     []*Future
	newestStarted *Future
	handling      *handling
	// receipts has the signals whose handling it has not finished. It may share the slice.
	receipts []*receipt
	consumer
	// cancelled has the waits whose handlers it has cancelled since it last blocked.
	cancelled []string
	// received counts its signals.
	received int64
	// hasActed and signals describe it and the coroutines that it has started.
	hasActed bool
	signals  []string
	// held has its signals, and inherited those that its parent had at its start. heldAt is the clock of the newest.
	held, inherited *heldList
	heldAt          int
	// taken is the result that has brought all its unhandled signals, if that can go back.
	taken            *Step
	hasReturnedValue bool
	// path identifies it in every replay. children counts its calls of Go.
	path     string
	children int
}

func (r *Replay) spawn(block *Step, future *Future, code Code) *coroutine {
	co := &coroutine{
		replay: r, id: lastCoroutineID.Add(1), code: code, block: block, parent: r.current, future: future,
		path: block.key, consumer: consumer{checked: len(r.receiptLog), startedAt: len(r.receiptLog)},
	}
	if future != nil && r.definition.HasSignals {
		co.parent.children++
		co.path = Hash(co.parent.path + "/" + strconv.Itoa(co.parent.children))
	}
	if r.current != nil {
		co.handling, co.receipts, co.inherited = r.current.handling, r.current.allReceipts(), r.current.held
		co.hasSlept = r.current.hasSlept && !r.current.isMain()
		if co.parentWakeups = r.current.wakeups; len(co.parentWakeups) > 0 {
			co.idleAt = r.current.idleAt
		}
	} else {
		co.handling, co.receipts = block.handling, block.receipts
	}
	if r.probe != nil && r.probe.isCode(co) {
		r.probe.hasStarted = true
	}
	block.block.coroutines.add(co)
	r.wake(co)
	return co
}

func (r *Replay) wake(co *coroutine) {
	if !co.isQueued && !co.isDone {
		co.isQueued = true
		r.runnable = append(r.runnable, co)
	}
}

// kill has the coroutine unwound in this turn.
func (r *Replay) kill(co *coroutine) {
	co.isKilled = true
	r.wake(co)
}

// runCoroutines returns when all are blocked, and no condition holds.
func (r *Replay) runCoroutines() {
	for len(r.runnable) > 0 || r.hasProgressed {
		if len(r.runnable) == 0 {
			r.hasProgressed = false
			for _, co := range r.conditional.sorted() {
				r.wake(co)
			}
			continue
		}
		co := r.runnable[0]
		r.runnable = r.runnable[1:]
		co.isQueued = false
		if r.holdsBack(co) {
			continue
		}
		r.hasProgressed = r.hasProgressed || !r.conditional.has(co) || co.isKilled
		r.switchTo(co)
		r.backlog.noteRun(co)
		if !co.isKilled && !r.conditional.has(co) {
			r.noteCauses(co)
		}
	}
}

func (r *Replay) switchTo(co *coroutine) {
	if co.isDone || co.resume == nil && (co.isKilled || r.Fault() != nil) {
		co.isDone = true
		return
	}
	r.current = co
	r.monitor.running.Store(co.id)
	if co.resume == nil {
		co.resume = make(chan struct{})
		go co.main()
	} else {
		co.resume <- struct{}{}
	}
	<-r.yielded
	r.monitor.running.Store(0)
	r.current = nil
}

func (co *coroutine) main() {
	r := co.replay
	label(r.definition.Name, co.id)
	outcome := Outcome{IsPanic: true, Fault: exitFault}
	defer func() {
		co.isDone = true
		r.conditional.delete(co)
		if !co.isUnwinding && !co.isKilled {
			r.onOutcome(co, outcome)
		}
		r.yielded <- struct{}{}
	}()
	outcome = co.code()
}

var exitFault = &Fault{Code: "UNHANDLED_ERROR", Message: "the code called runtime.Goexit", Retryable: true}

// yield passes the turn back, and returns when the coroutine is woken.
func (co *coroutine) yield() {
	co.cancelled = nil
	co.replay.yielded <- struct{}{}
	<-co.resume
	co.exitIfStopped()
}

// exitIfStopped uses Goexit, because the code could recover from a panic.
func (co *coroutine) exitIfStopped() {
	if co.isKilled || co.isUnwinding || co.replay.Fault() != nil {
		co.exit()
	}
}

func (co *coroutine) exit() {
	co.isUnwinding = true
	runtime.Goexit()
}

func (co *coroutine) descendsFrom(ancestor *coroutine) bool {
	for co != nil && co != ancestor {
		co = co.parent
	}
	return co != nil
}

// use is the purpose for which code calls the Flow.
type use int

const (
	forStep use = iota
	// forCleanup adds no step, so a deferred call may do it at any time.
	forCleanup
)

// enter begins every operation of the code. It returns nil if the operation must have no effect.
func (r *Replay) enter(purpose use) (*coroutine, string) {
	c := inspectCaller()
	if !c.isCoroutine || r.monitor.running.Load() == 0 || r.current == nil {
		message := fmt.Sprintf("the code at %s uses a Flow in a plain goroutine, in the body of a step, or after its "+
			"function has ended; use orbit.Go or orbit.Scope", c.source)
		if r.isClosed.Load() {
			r.options.Logger.Error("orbit: " + message)
		}
		r.monitor.abort(message)
		r.countMisuse()
		return nil, c.source
	}
	co := r.current
	switch {
	case (co.isUnwinding || c.isPanicking) && purpose == forCleanup:
		return nil, c.source
	case co.isUnwinding:
		r.onDeferredStep(c.source)
	case c.isPanicking:
		// Goexit would discard the panic, which says more.
		r.invalid("the deferred call at %s uses the Flow during a panic; return an error instead", c.source)
		r.countMisuse()
		return nil, c.source
	}
	co.exitIfStopped()
	return co, c.source
}

func (r *Replay) countMisuse() {
	if r.monitor.misuses.Add(1) > maxMisuses {
		runtime.Goexit()
	}
}

// deferredLines has the lines that are logged already.
var deferredLines sync.Map

// onDeferredStep handles a step in a deferred call while its coroutine unwinds. The step is never added.
func (r *Replay) onDeferredStep(source string) {
	const advice = "use a compensation with orbit.Always instead"
	if !r.isClosed.Load() {
		r.invalid("the deferred call at %s uses the Flow after its code was stopped; %s", source, advice)
	} else if _, isKnown := deferredLines.LoadOrStore(source, true); !isKnown {
		r.options.Logger.Error(fmt.Sprintf("orbit: the deferred call at %s uses the Flow, which works only if its "+
			"code returns, and not after a cancel; %s", source, advice), "function", r.definition.Name)
	}
}

// WaitUntil blocks until the condition holds. It is evaluated whenever other code has run.
func (r *Replay) WaitUntil(condition func() bool) {
	co, source := r.enter(forStep)
	if co == nil {
		return
	}
	var at place
	if r.definition.HasSignals {
		if at = currentPlace(); co.firstPlace == 0 {
			co.firstPlace, co.startsWithCondition = at, len(co.ownReceipts()) == 0
		}
	}
	if r.probe != nil {
		r.probe.onCondition(co, at)
	}
	if condition() {
		co.onPass(at)
		return
	}
	co.onBlock(at)
	since := r.turn
	r.lastCondition = source
	r.conditional.add(co)
	for co.yield(); !condition(); {
		co.yield()
	}
	r.conditional.delete(co)
	r.hasProgressed = true
	co.onWake(at, since)
	if co.isMain() {
		r.turnSignals.markHandled()
		if r.script != nil {
			r.script.wakes = append(r.script.wakes, r.seen)
		}
	}
}
