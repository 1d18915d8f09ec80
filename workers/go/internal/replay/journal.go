package replay

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// journal has the recorded steps that the code has not requested yet.
type journal struct {
	path    string
	retired []string
	records map[string]*Record
	// required has the keys that the code must request before anything new starts.
	required       map[string]bool
	children       map[string]map[string]bool
	lastIterations map[string]int
	// own has the steps that the SDK has added for itself.
	own map[string]*Record
	// orphans are open retired steps that must stop: an inline step has no body, and a wait would consume a signal.
	orphans []string
	// retiredWaits are open or have succeeded, and may have consumed a signal.
	retiredWaits map[string]*Spec
	// openRetiredBlock cannot be stopped, because that would compensate its finished steps.
	openRetiredBlock string
	// returned has the waits whose signals have gone back to the buffer, and the blocks around them up to the steps
	// in stopped, whose stop has returned them.
	returned, stopped map[string]bool
}

// splitJournal separates the steps that a replay must request from those in finished blocks.
func splitJournal(records []*Record) (required, inner []*Record) {
	finished, last := map[string]bool{}, map[string]int{}
	for _, record := range records {
		if record.Seq > 0 {
			finished[record.Step] = true
			parent := ParentOf(record.Step)
			last[parent] = max(last[parent], iterationOf(record.Step))
		}
	}
	for _, record := range records {
		isInner := iterationOf(record.Step) < last[ParentOf(record.Step)]
		for block := range blocksAround(record.Step) {
			isInner = isInner || finished[block]
		}
		if isInner {
			inner = append(inner, record)
		} else {
			required = append(required, record)
		}
	}
	return required, inner
}

func newJournal(path string, records []*Record, retired []string) *journal {
	j := &journal{
		path: path, retired: retired, records: map[string]*Record{}, required: map[string]bool{},
		children: map[string]map[string]bool{}, lastIterations: map[string]int{}, own: map[string]*Record{},
		retiredWaits: map[string]*Spec{},
	}
	for _, record := range records {
		switch key := record.Step; {
		case j.isRetired(key):
			j.addRetired(record)
		case isOwn(key):
			j.own[key] = record
		default:
			j.require(record)
		}
	}
	return j
}

func (j *journal) require(record *Record) {
	key := record.Step
	j.records[key], j.required[key] = record, true
	if number := iterationOf(key); number > 0 {
		j.lastIterations[ParentOf(key)] = number
	}
	for parent := ParentOf(key); len(parent) > len(j.path); key, parent = parent, ParentOf(parent) {
		if j.children[parent] == nil {
			j.children[parent] = map[string]bool{}
		}
		j.children[parent][key] = true
	}
}

func (j *journal) addRetired(record *Record) {
	kind, isOpen := record.Spec.Kind, record.Seq == 0
	if isOpen && (kind == Inline || kind == Await) {
		j.orphans = append(j.orphans, record.Step)
	}
	if isOpen && kind.isBlock() {
		j.openRetiredBlock = cmp.Or(j.openRetiredBlock, record.Step)
	}
	if record.Error == nil && (kind == Await || kind.isBlock() && !isOpen) {
		j.retiredWaits[record.Step] = &record.Spec
	}
}

// noteFinishedBlocks clears the retired blocks that have steps, but no wait.
func (j *journal) noteFinishedBlocks(inner []*Record) {
	if len(j.retiredWaits) == 0 {
		return
	}
	hasWaits := map[string]bool{}
	for _, record := range inner {
		for block := range blocksAround(record.Step) {
			path := namePath(block)
			hasWaits[path] = hasWaits[path] || record.Spec.Kind == Await
		}
	}
	maps.DeleteFunc(j.retiredWaits, func(key string, _ *Spec) bool {
		waits, hasSteps := hasWaits[namePath(key)]
		return hasSteps && !waits
	})
}

func (j *journal) isRetired(key string) bool {
	if len(j.retired) == 0 {
		return false
	}
	return slices.ContainsFunc(strings.Split(key[len(j.path):], "."), func(segment string) bool {
		return slices.Contains(j.retired, NameOf(segment))
	})
}

// addPast adds the steps inside finished blocks. The code may request them, but need not.
func (j *journal) addPast(inner []*Record) {
	for _, record := range inner {
		if !j.isRetired(record.Step) && !isOwn(record.Step) {
			j.records[record.Step] = record
		}
	}
}

func (j *journal) isReplayed() bool    { return len(j.required) == 0 }
func (j *journal) has(key string) bool { return j.records[key] != nil }

func (j *journal) isReplayedBelow(block string) bool {
	for key := range j.children[block] {
		if j.required[key] || !j.isReplayedBelow(key) {
			return false
		}
		delete(j.children[block], key) // Later calls need not visit it again.
	}
	return true
}

func (j *journal) take(key string) *Record {
	record := j.records[key]
	delete(j.records, key)
	delete(j.required, key)
	return record
}

// retiredConsumerOf returns a retired step that may have the signal of a new wait.
func (j *journal) retiredConsumerOf(wait *Spec) string {
	for _, key := range slices.Sorted(maps.Keys(j.retiredWaits)) {
		if spec := j.retiredWaits[key]; spec.Kind != Await || spec.signal() == wait.signal() {
			return key
		}
	}
	return ""
}

// update notes a result that arrives during the replay, which happens while a late step runs.
func (j *journal) update(result *Record) {
	if record := j.records[result.Step]; record != nil || iterationOf(result.Step) > 0 {
		updated := *result
		if record != nil {
			updated.Spec = record.Spec
		}
		j.records[result.Step] = &updated
	}
	j.waiveChildren(result.Step)
}

func (j *journal) waiveChildren(block string) {
	for key := range j.children[block] {
		delete(j.required, key)
		j.waiveChildren(key)
	}
}

// firstMissing returns the earliest step that the code has not requested.
func (j *journal) firstMissing() *Record {
	var missing []*Record
	for key := range j.required {
		missing = append(missing, j.records[key])
	}
	return slices.MinFunc(missing, bySeq)
}

// bySeq puts open steps last, because their seq of 0 wraps around.
func bySeq(a, b *Record) int {
	return cmp.Or(cmp.Compare(a.Seq-1, b.Seq-1), cmp.Compare(a.Step, b.Step))
}
