package replay

import "slices"

// Future is a step or a background coroutine, from its creation until the code has read its result.
type Future struct {
	replay *Replay
	op     Operation
	// creator is nil if the Flow was used out of turn. Nothing can be done with such a future.
	creator *coroutine
	created int
	step    *Step
	co      *coroutine
	// race is set for a branch, which starts and ends with it.
	race *Future

	isStarted, isRead, isCancelled bool
	// isSelected marks a member of a Select, and isLoser one that the code has stopped waiting for.
	isSelected, isLoser bool
	// isTimed marks a member of a Select that also has a sleep. isTied marks one of several that had finished before.
	isTimed, isTied bool
	// isReplaced marks a wait that has given its signal back in a race.
	hasLostInRace, isReplaced bool
	// finished orders the futures that have a result. It is 0 for the others.
	finished int
	result   Result
	waiters  []*coroutine
	// reader is the last coroutine that has read the result.
	reader *coroutine
	// held has the signals of a wait, or of a block that the replay has not entered.
	held []*heldSignal
}

// Result is the end of a future.
type Result struct {
	// Record is that of a step. Its Step is empty if the future has ended without one.
	Record
	// Outcome is set for a background coroutine that has returned.
	Outcome   *Outcome
	IsSkipped bool
	// Winner is the index of the branch that has won a race, or -1.
	Winner int
}

var outOfTurn = Result{Error: &StepError{Code: Invalid, Message: "the Flow is used out of turn"}}

func cancelledResult(message string) Result {
	return Result{Error: &StepError{Code: Cancelled, Message: message}}
}

// Create returns a future that has not started. An error of describe is a misuse.
func (r *Replay) Create(name string, describe func(*Operation) error) *Future {
	co, source := r.enter(forStep)
	f := &Future{replay: r, creator: co}
	if co == nil {
		return f
	}
	r.clock++
	f.created, f.op.Name, f.op.Spec.Source = r.clock, StepID(name), source
	if name == "" {
		co.misuse("the step at %s has an empty name", source)
	}
	if err := describe(&f.op); err != nil {
		co.misuse("%s: %v", f, err)
	}
	f.claimBranches(co)
	co.unstarted = append(co.unstarted, f)
	r.creators.add(co)
	return f
}

// Go starts code beside the caller, in the caller's block.
func (r *Replay) Go(code Code, closure Closure) *Future {
	co, source := r.enter(forStep)
	f := &Future{replay: r, creator: co, isStarted: true}
	if co != nil {
		f.op.Spec.Source, f.op.Closure = source, closure
		r.noteClosure(closure)
		f.co = r.spawn(co.block, f, code)
		co.block.block.unread.add(f)
	}
	return f
}

// Kind is empty for a background coroutine.
func (f *Future) Kind() Kind { return f.op.Spec.Kind }

func (f *Future) String() string {
	switch {
	case f.step != nil:
		return f.step.String()
	case f.co != nil:
		return "the orbit.Go at " + f.op.Spec.Source
	}
	return f.creator.block.key + "." + f.op.Name + " at " + f.op.Spec.Source
}

// Start starts the future, unless it has started.
func (f *Future) Start() {
	if co, source := f.replay.enter(forStep); co != nil && f.creator != nil {
		f.start(co, source)
	}
}

func (f *Future) start(co *coroutine, source string) {
	switch {
	case f.replay != co.replay:
		co.misuse("the code at %s uses a future of another execution", source)
	case f.race != nil:
		f.race.start(co, source)
	case f.isStarted:
	case f.creator.block != co.block:
		// A replay that skips this block would not know that the step has started.
		co.misuse("the code at %s starts %s in the block %s; create it there, or start it outside",
			source, f, co.block.key)
	default:
		if newest := co.newestStarted; f.creator == co && (newest == nil || newest.created < f.created) {
			co.newestStarted = f
		}
		f.replay.startStep(co, co.block, f)
		co.block.block.unread.add(f)
	}
}

func (r *Replay) startStep(co *coroutine, parent *Step, f *Future) {
	if f.op.Spec.Kind == Await {
		r.replaceLosers(co, &f.op.Spec)
	}
	f.isStarted = true
	f.step = r.request(co, parent, &f.op)
	f.step.future, f.step.onResult = f, f.onResult
	if f.op.Spec.Kind.isBlock() && r.mayEnter(f.step) {
		r.enterOperation(co, f)
	}
	f.op.Payload, f.op.Body = nil, nil
}

func (f *Future) onResult(record *Record) {
	if f.intercepts(record) {
		return
	}
	result := Result{Record: *record, IsSkipped: f.step.isSkipped, Winner: -1}
	if f.op.Spec.Kind == Race {
		f.finishBranches(&result)
	}
	f.finish(result)
}

func (f *Future) finish(result Result) {
	r := f.replay
	r.clock++
	f.finished, f.result = r.clock, result
	for _, co := range f.waiters {
		r.wake(co)
	}
	if f.failure() != nil && f.race == nil && !f.isCancelled {
		r.unhandled.add(f)
	}
}

// Get starts the future if necessary, and waits for its result.
func (f *Future) Get() Result {
	co, source := f.replay.enter(forStep)
	if co == nil || f.creator == nil {
		return outOfTurn
	}
	f.start(co, source)
	awaited := f
	if f.race != nil {
		awaited = f.race
	}
	co.await(source, []*Future{awaited}, func() bool { return awaited.finished > 0 })
	co.read(awaited)
	return f.result
}

// await blocks until isReady, which depends only on the results of these futures.
func (co *coroutine) await(source string, futures []*Future, isReady func() bool) {
	for _, f := range futures {
		if f.finished == 0 && f.creator.block.block == nil {
			co.misuse("the code at %s waits for %s, whose block has ended", source, f)
		}
		f.setLoser(false)
		if f.hasLostInRace && f.co != nil {
			co.replay.wake(f.co) // It may have to wait anew.
		}
	}
	if !isReady() {
		co.suspend(source, futures, isReady)
	}
	if len(co.receipts) > 0 {
		co.finishHandling(signalsOf(futures))
	}
}

func (co *coroutine) suspend(source string, futures []*Future, isReady func() bool) {
	co.awaited = futures
	for _, f := range futures {
		f.waiters = append(f.waiters, co)
	}
	defer func() {
		co.awaited = nil
		for _, f := range futures {
			f.waiters = slices.DeleteFunc(f.waiters, func(other *coroutine) bool { return other == co })
		}
	}()
	co.replay.lastCondition = source
	for isDone := false; !isDone; isDone = isReady() {
		if co.replay.definition.HasSignals {
			co.waitAnew(futures)
		}
		co.yield()
	}
}

// read notes that the code has the result of a finished future.
func (co *coroutine) read(f *Future) {
	if co.replay.definition.HasSignals {
		co.takeSignals(f)
	}
	co.markRead(f)
}

func (co *coroutine) markRead(f *Future) {
	if f.isRead {
		return
	}
	f.isRead = true
	f.forget()
	co.replay.onRead(co, f)
}

// forget notes that the end of its block need not report the future.
func (f *Future) forget() {
	f.replay.unhandled.delete(f)
	if block := f.creator.block.block; block != nil {
		block.unread.delete(f)
		block.losers.delete(f)
	}
}

// Cancel stops the future, unless the code has its result or it has had its effect.
func (f *Future) Cancel() {
	co, source := f.replay.enter(forCleanup)
	if co == nil || f.creator == nil {
		return
	}
	if f.race != nil && f.race.finished == 0 && !f.race.isCancelled {
		co.misuse("the code at %s cancels %s, which is a branch of a race; cancel the race", source, f)
	}
	if p := f.replay.probe; p != nil && p.sparesFrom(f) {
		return
	}
	co.noteCancel(f)
	f.cancel()
	co.exitIfStopped()
}

func (f *Future) cancel() {
	if f.isCancelled || f.isRead || f.race != nil {
		return
	}
	f.isCancelled = true
	switch r := f.replay; {
	case !f.isStarted:
		f.isStarted = true
		result := cancelledResult("the code cancelled the step before it started")
		f.finishBranches(&result)
		f.finish(result)
	case f.co != nil:
		r.cancelCoroutine(f)
	case f.isReplaced:
		f.isReplaced = false
		f.finish(Result{Record: *f.step.result, Winner: -1})
	default:
		r.stop(f.step)
	}
	f.forget()
}

// cancelCoroutine stops a background coroutine, and all that it has started and that is still open.
func (r *Replay) cancelCoroutine(f *Future) {
	block := f.co.block.block
	if block == nil {
		return
	}
	if f.finished > 0 && !r.revokeHelper(f) {
		return
	}
	r.dropBacklogOf(f.co)
	r.kill(f.co)
	block.coroutines.delete(f.co)
	for _, other := range block.unread.sorted() {
		if other.creator.descendsFrom(f.co) {
			other.cancel()
		}
	}
	f.finish(cancelledResult("the code cancelled " + f.String()))
}

func (r *Replay) stop(step *Step) {
	if step.isCancelled || step.parent.block == nil {
		return
	}
	step.isCancelled = true
	r.returnUnread(step)
	r.cancelLosers(step)
	r.leave(step)
	if step.result != nil {
		r.revoke(step)
	} else if !step.isStopping && !r.rewinds.keepsResult(step) {
		step.isStopping = true
		if !step.isPast {
			r.noteStop(stop{step: step})
		}
		r.push(step, Entry{Action: "cancel", Step: step.key})
	}
}
