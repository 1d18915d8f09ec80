package replay

import "slices"

const (
	// maxCopyBytes bounds a copy of the journal.
	maxCopyBytes = 4 << 20
	recordBytes  = 400
)

// stepLog has the steps of a function with signals, in the order of their requests. Unlike the transcript, it is the
// same in every activation: it has what the code has received, and nothing inside finished isolated blocks.
type stepLog struct {
	steps  []*Step
	bytes  int
	isFull bool
	// isLimited is true after the replay. The steps of the journal have been in memory anyway, so they do not count.
	isLimited bool
	// costlyEnds counts the ends of blocks whose trials have repeated more than maxOuterSteps.
	costlyEnds int
	// position counts the delivered results.
	position uint64
}

func (r *Replay) isLogging() bool { return r.definition.HasSignals && !r.isTrial && !r.log.isFull }

func (r *Replay) logRequest(step *Step) {
	if r.isLogging() {
		r.log.steps = append(r.log.steps, step)
	}
}

func (r *Replay) logDelivery(step *Step) {
	r.log.position++
	step.position, r.turnSignals = r.log.position, nil
	if !r.isLogging() || !r.log.isLimited {
		return
	}
	step.logBytes = recordBytes + len(step.result.Payload)
	r.log.bytes += step.logBytes
	if r.log.bytes > 2*maxCopyBytes && !r.compactLog() {
		r.log.steps, r.log.isFull = nil, true
	}
}

// compactLog drops the steps that a replay skips, and reports whether the rest allows a trial.
func (r *Replay) compactLog() bool {
	if r.definition.HasIsolatedBlocks {
		lastIterations := map[*Step]*Step{}
		for _, step := range r.log.steps {
			if step.isIteration() && step.isDelivered {
				lastIterations[step.parent] = step
			}
		}
		r.log.steps = slices.DeleteFunc(r.log.steps, func(step *Step) bool {
			return step.parent.isInDelivered() ||
				step.isIteration() && step.isDelivered && lastIterations[step.parent] != step
		})
		r.log.bytes = 0
		for _, step := range r.log.steps {
			r.log.bytes += step.logBytes
		}
	}
	return !r.log.isFull && r.log.bytes <= maxCopyBytes
}

func (s *Step) isIteration() bool   { return iterationOf(s.key) > 0 }
func (s *Step) isInDelivered() bool { return s != nil && (s.isDelivered || s.parent.isInDelivered()) }

// isIgnored is true for a wait or a time limit whose result no code has read. Without a signal, a trial could read it,
// and would then take a path for which the run has no results.
func (s *Step) isIgnored() bool {
	f := s.future
	return f != nil && !f.isRead && !f.isTied && f.race == nil &&
		(s.spec.Kind == Await || s.isTimeLimit() || s.spec.Kind.isSleep() && s.isCancelled)
}

// origin identifies a request by its coroutine, because a trial that omits a step shifts the counts in later keys.
type origin struct {
	coroutine, block, name, key string
}

// script gives a trial the results of the logged steps.
type script struct {
	steps map[string]*Step
	keys  map[origin][]string
	// results has twice the position as its seq, so that a result can be moved between two others.
	results map[string]*Record
	// omitted has the signals that never arrive.
	omitted map[*heldSignal]bool
	// wakes has the moments at which the main code has returned from WaitUntil.
	wakes []uint64
}

// newScriptedTrial returns a trial of the run so far without these signals. The caller must close it.
func (r *Replay) newScriptedTrial(omitted []*heldSignal) *Replay {
	trial := r.newTrial(nil, nil)
	s := &script{
		steps: map[string]*Step{}, keys: map[origin][]string{}, results: map[string]*Record{},
		omitted: map[*heldSignal]bool{},
	}
	trial.script, trial.rewinds.calls, trial.rewinds.results = s, map[string]call{}, map[string]string{}
	for _, step := range r.log.steps {
		s.steps[step.key] = step
		if !step.isIteration() {
			s.keys[step.origin] = append(s.keys[step.origin], step.key)
		} else if trial.journal.lastIterations[step.parent.key] == 0 {
			trial.journal.lastIterations[step.parent.key] = iterationOf(step.key)
		}
		if step.isDelivered && !step.isIgnored() {
			record := *step.result
			record.Seq, record.IsRevocable, record.IsLocal = 2*step.position, false, false
			s.results[step.key] = &record
		}
	}
	for _, it := range omitted {
		s.omitted[it] = true
		if step := s.carrier(it); step != nil {
			delete(s.results, step.key)
		}
	}
	return trial
}

// carrier returns the wait of a signal, or the block around it if a trial does not enter that.
func (s *script) carrier(signal *heldSignal) *Step {
	for key := signal.wait; key != ""; key = ParentOf(key) {
		if step := s.steps[key]; step != nil {
			return step
		}
	}
	return nil
}

// keyOf returns the key that this request had in the run, or else one that no step had.
func (s *script) keyOf(request origin, key string) string {
	keys := s.keys[request]
	if len(keys) == 0 {
		return key + "n"
	}
	s.keys[request] = keys[1:]
	return keys[0]
}

func (r *Replay) entersInScript(step *Step) bool {
	logged := r.script.steps[step.key]
	if logged == nil {
		return true
	}
	isFinished := logged.isDelivered && (r.probe == nil || r.script.results[step.key] != nil)
	return logged.wasEntered && !logged.isSkipped && !(r.definition.HasIsolatedBlocks && isFinished)
}

// queueScripted runs at the request of a step, and again when its code has ended. A block that the trial enters
// succeeds only then.
func (r *Replay) queueScripted(step *Step) {
	logged, result := r.script.steps[step.key], r.script.results[step.key]
	if logged != nil {
		step.isSkipped, step.spec.Excerpt = logged.isSkipped, logged.spec.Excerpt
	}
	switch {
	case result == nil:
		r.journal.stopped[step.key] = step.spec.Kind.isBlock() // The end must not wait for its result.
	case step.result == nil && (step.wasEntered || result.Error != nil || !r.entersInScript(step)):
		r.queue(step, result, float64(result.Seq))
	}
}

// hasRequestedAll reports whether a trial has reached every step with a result.
func (r *Replay) hasRequestedAll() bool {
	for key := range r.script.results {
		if _, ok := r.rewinds.calls[key]; !ok && iterationOf(key) == 0 {
			return false
		}
	}
	return true
}

// actsLike compares a trial with one that has all signals. Background code may have other waits, sleeps and blocks.
func (r *Replay) actsLike(base *Replay, ending *Step) bool {
	calls, results := r.rewinds.calls, r.rewinds.results
	if r.Fault() != nil || results[ending.key] == "" {
		return false
	}
	for key, call := range base.rewinds.calls {
		other, isRequested := calls[key]
		logged := r.script.steps[key]
		isExcused := logged != nil && r.script.omitted[logged.cause] && !call.spec.Kind.isEffect()
		if isRequested && !call.isLike(other) || !isRequested && call.isRequired && !isExcused {
			return false
		}
	}
	for key, call := range calls {
		if _, isRequested := base.rewinds.calls[key]; !isRequested && call.isRequired {
			return false
		}
	}
	for key, digest := range base.rewinds.results {
		other, hasEnded := results[key]
		result := r.script.results[key]
		if hasEnded && other != digest || !hasEnded && result != nil && result.Error != nil {
			return false
		}
	}
	return true
}
