package replay

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

var errInputPanics = errors.New("the func for its input panics")

// nextInput finds an input of ContinueAsNew that was copied before a listener had finished. Go cannot inspect the
// variables of a listener, so a trial holds the function's own code back until the listeners are idle.
type nextInput struct {
	// seq is the position in the records of ignoredSignals at which the code has continued as new.
	seq uint64
	// early is the JSON of a pointer or map at that moment.
	early []byte
	// holdSeq is the seq of the real run, in a trial that still holds the code back.
	holdSeq uint64
}

func (r *Replay) noteNextInput(input any) {
	r.nextInput.seq = r.ignored.bytes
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
	c, next := &r.ignored, r.nextInput
	hasWaited := c.records != nil && c.bytes > next.seq
	isShared := next.early != nil && !bytes.Equal(next.early, data)
	if r.isTrial || !hasWaited || isShared || isInputFunc(input) {
		return false
	}
	var records []*Record
	for _, key := range slices.Sorted(maps.Keys(c.records)) {
		records = append(records, new(*c.records[key]))
	}
	trial := r.newTrial(records, nil)
	defer trial.Close()
	trial.nextInput.holdSeq = next.seq
	trial.runTurns()
	trial.nextInput.holdSeq = 0
	if trial.Fault() != nil || trial.HasEnded() || !trial.journal.isReplayed() {
		return false
	}
	trial.wake(trial.root.block.main)
	trial.runCoroutines()
	trial.endIdleBlocks()
	later := trial.ignored.nextInput
	// A trial enters no block, so it can also differ by what those have changed.
	return later != nil && !bytes.Equal(later, data) && !bytes.Equal(later, r.trialInput(nil, nil, 0))
}

func (r *Replay) holdsBack(co *coroutine) bool {
	seq := r.nextInput.holdSeq
	return seq > 0 && r.ignored.lastSeq >= seq && !co.isKilled && co == r.root.block.main
}
