package replay

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
)

var errInputPanics = errors.New("the func for its input panics")

// nextInput finds an input of ContinueAsNew that was copied before a listener had finished. Go cannot inspect the
// variables of a listener, so a trial holds the function's own code back until the listeners are idle.
type nextInput struct {
	// position is that of the last result before the code has continued as new.
	position uint64
	// early is the JSON of a pointer or map at that moment.
	early []byte
	// holdSeq is the seq of that result, in a trial that still holds the code back.
	holdSeq uint64
}

func (r *Replay) noteNextInput(input any) {
	r.nextInput.position = r.log.position
	kind := reflect.ValueOf(input).Kind()
	if r.definition.HasSignals && (kind == reflect.Pointer || kind == reflect.Map) {
		r.nextInput.early, _ = r.definition.Encode(input) // finishBlock reports the error.
	}
}

// encodeOutcome first calls the func that stands for the input of the next run.
func (r *Replay) encodeOutcome(outcome *Outcome) (data []byte, err error) {
	if !outcome.Continues || !isInputFunc(outcome.Value) {
		return r.definition.Encode(outcome.Value)
	}
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("%w: %v", errInputPanics, value)
		}
	}()
	return r.definition.Encode(reflect.ValueOf(outcome.Value).Call(nil)[0].Interface())
}

func isInputFunc(input any) bool {
	v := reflect.ValueOf(input)
	return v.Kind() == reflect.Func && v.Type().NumIn() == 0 && v.Type().NumOut() == 1
}

// isStale is true if the code has another input when its listeners finish first.
func (r *Replay) isStale(input any, data []byte) bool {
	next := r.nextInput
	isShared := next.early != nil && !bytes.Equal(next.early, data)
	if !r.isLogging() || r.log.position == next.position || isShared || isInputFunc(input) || !r.compactLog() {
		return false
	}
	trial := r.newScriptedTrial(nil)
	defer trial.Close()
	trial.nextInput.holdSeq = 2 * next.position
	trial.runTurns()
	trial.nextInput.holdSeq = 0
	if trial.Fault() != nil || trial.HasEnded() || !trial.hasRequestedAll() {
		return false
	}
	trial.wake(trial.root.block.main)
	trial.runCoroutines()
	trial.endIdleBlocks()
	later := trial.rewinds.results[r.Path]
	if trial.continuation == "" || later == "" || later == digestOfEnd(continuationWith(data)) {
		return false
	}
	// A trial can also differ by what the blocks have changed that it does not enter.
	base := r.newScriptedTrial(nil)
	defer base.Close()
	base.runTurns()
	return later != base.rewinds.results[r.Path]
}

func (r *Replay) holdsBack(co *coroutine) bool {
	seq := r.nextInput.holdSeq
	return seq > 0 && r.seen >= seq && !co.isKilled && co == r.root.block.main
}
