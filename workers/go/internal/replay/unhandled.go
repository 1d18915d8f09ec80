package replay

import (
	"fmt"
	"maps"
	"slices"
)

// marker is the name of the suspended step that lists an unhandled failure as a problem.
const marker = "unhandled_failure"

// firstUnstarted returns the oldest future of the coroutine that nothing has started, cancelled or raced.
func (co *coroutine) firstUnstarted() *Future {
	for len(co.unstarted) > 0 && (co.unstarted[0].isStarted || co.unstarted[0].race != nil) {
		co.unstarted[0] = nil
		co.unstarted = co.unstarted[1:]
	}
	if len(co.unstarted) == 0 {
		return nil
	}
	return co.unstarted[0]
}

// reviewUnstarted refuses a step that overtakes an older future. A forgotten Get would otherwise show only at the
// return, after an order was shipped without its charge.
func (r *Replay) reviewUnstarted() {
	for _, co := range r.creators.sorted() {
		f, newest := co.firstUnstarted(), co.newestStarted
		if f != nil && newest != nil && f.created < newest.created && !co.isKilled && !co.block.isPast {
			r.invalid("%s has not started, although the later %s has; call its Get, Start or Cancel first", f, newest)
		}
		if f == nil || co.isDone {
			r.creators.delete(co)
		}
	}
}

// refuseUnstarted runs when a coroutine has returned. After an error, the code may leave futures behind.
func (r *Replay) refuseUnstarted(co *coroutine, outcome *Outcome) {
	if f := co.firstUnstarted(); f != nil && (outcome.Err == nil || outcome.Continues) && !co.block.isOver() {
		r.invalid("%s never starts; call its Get, or Cancel", f)
	}
}

// failure returns the error of a finished future that the code must handle, or nil.
func (f *Future) failure() *StepError {
	outcome, err := f.result.Outcome, f.result.Error
	switch {
	case outcome != nil && outcome.Failure != nil:
		err = outcome.Failure
	case outcome != nil && outcome.Fault != nil:
		err = &StepError{Code: "UNHANDLED_FAILURE", Message: outcome.Fault.Message}
	case !f.Kind().isEffect() && !f.Kind().isBlock():
		return nil
	}
	if err == nil || err.Code == Cancelled {
		return nil
	}
	return err
}

func (f *Future) describeFailure() string {
	failure := f.failure()
	return fmt.Sprintf("the code never handles the failure %s of %s: %s", failure.Code, f, failure.Message)
}

// looseEnd describes work that the return of a block would stop or hide. It is empty if there is none.
func (r *Replay) looseEnd(ending *Step) string {
	if ending.isOver() {
		return ""
	}
	return r.looseEndIn(ending, ending)
}

func (r *Replay) looseEndIn(step, ending *Step) string {
	for _, f := range step.block.unread.sorted() {
		switch {
		case f.isGivenUp():
		case f.finished > 0 && f.failure() != nil:
			return f.describeFailure() + "; call its Get, or Cancel"
		case f.finished > 0 || f.co != nil:
		default:
			if problem := r.unfinished(f.step, ending); problem != "" {
				return problem
			}
		}
	}
	return ""
}

// unfinished describes an open step whose loss would go unnoticed.
func (r *Replay) unfinished(step, ending *Step) string {
	kind := step.spec.Kind
	switch {
	case kind == Await || step.isRevocable() || step.isCancelled || step.isTimeLimit():
		return ""
	case step.block != nil:
		for _, inner := range step.block.open.sorted() {
			if inner.future != nil && inner.future.isGivenUp() {
				continue
			}
			if problem := r.unfinished(inner, ending); problem != "" {
				return problem
			}
		}
		return ""
	case step.isOfListener(ending):
		if !ending.isPast {
			r.warn("%s counts as an endless poll, so the end of %s stops it", step, ending.key)
		}
		return ""
	case kind.isSleep() && len(step.future.waiters) == 0: // No code follows it.
		return ""
	case step.owner != nil && !step.owner.isMain():
		return fmt.Sprintf("%s is unfinished when %s returns; wait for its orbit.Go with Get, or with WaitUntil until "+
			"it is idle; use Cancel only for a poll, because it stops the code even between two steps",
			step, ending.key)
	}
	return fmt.Sprintf("%s is unfinished when %s returns; wait for it with Get, or stop it with Cancel",
		step, ending.key)
}

// reviewUnhandled lists each failure that no code has read as a problem, while the rest of the function goes on.
func (r *Replay) reviewUnhandled() {
	if r.HasEnded() || r.unhandled.len()+len(r.journal.own) == 0 {
		return
	}
	wanted := map[string]*Future{}
	for _, f := range r.unhandled.sorted() {
		if f.isGivenUp() || f.creator.block.isPast {
			continue
		}
		if r.Waiting() <= len(r.markers) {
			r.invalid("%s; call its Get, or Cancel", f.describeFailure())
		}
		wanted[r.Path+"."+marker+"@u"+Hash(f.describeFailure())] = f
	}
	if !r.options.IsTest { // A test runs no bodies, and lists no problems.
		r.updateMarkers(wanted)
	}
}

func (r *Replay) updateMarkers(wanted map[string]*Future) {
	own := r.journal.own
	for _, key := range slices.Sorted(maps.Keys(own)) {
		if own[key].Seq == 0 && NameOf(key) == marker && r.markers[key] == nil {
			r.addMarker(key, wanted[key])
		}
		if step := r.markers[key]; step != nil && wanted[key] == nil {
			r.stop(step)
		}
	}
	// While an effect is under way, the code may be about to read the failure.
	if len(wanted) == 0 || r.hasOpenEffect() {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		if own[key] == nil {
			own[key] = &Record{Step: key}
			r.push(r.addMarker(key, wanted[key]), Entry{Action: "add", Step: key})
		}
	}
}

func (r *Replay) hasOpenEffect() bool {
	for key, step := range r.open.byKey {
		if step.spec.Kind.isEffect() && !isOwn(key) {
			return true
		}
	}
	return false
}

func (r *Replay) addMarker(key string, failed *Future) *Step {
	var failure *StepError
	if failed != nil {
		failure = &StepError{Code: failed.failure().Code, Message: failed.describeFailure()}
	}
	step := newStep(key, Spec{Kind: Inline, Suspend: true, Source: "orbit-sdk"}, r.root)
	step.body = &Body{Handler: r.definition.FailingBody(failure)}
	step.onResult = func(result *Record) {
		r.journal.own[key] = result
		delete(r.markers, key)
	}
	if r.markers == nil {
		r.markers = map[string]*Step{}
	}
	r.markers[key] = step
	r.add(step)
	return step
}
