package replay

import (
	"maps"
	"math"
	"slices"
)

// withoutSteps is the excerpt of a block that has ended before it added a step. Its code may still have changed a
// variable, and the journal would have no other reason to enter it.
const withoutSteps = "no steps"

// past lets a replay run the code of finished blocks against their recorded steps. Go closures share their variables,
// and nothing shows at run time whether a block assigns to one, so a replay enters all of them.
type past struct {
	records map[string]*Record
	// inner has the records inside finished blocks.
	inner []*Record
	// blocks has those that the replay enters.
	blocks      map[string]bool
	lastResults map[string]uint64
}

func newPast(records, inner []*Record) *past {
	p := &past{records: map[string]*Record{}, inner: inner, blocks: map[string]bool{}, lastResults: map[string]uint64{}}
	for _, record := range records {
		p.records[record.Step] = record
		if record.Spec.Kind.isBlock() || iterationOf(record.Step) > 0 {
			p.blocks[record.Step] = true
		}
		for block := range blocksAround(record.Step) {
			p.blocks[block] = true
		}
	}
	for _, record := range inner {
		for block := range blocksAround(record.Step) {
			p.lastResults[block] = max(p.lastResults[block], record.Seq)
		}
	}
	return p
}

func (r *Replay) reenter(p *past) {
	if r.past = p; p != nil {
		r.nullsLeft = maxRounds(r.records)
		r.journal.addPast(p.inner)
	}
}

func (p *past) hasSucceeded(block string) bool {
	record := p.records[block]
	return record != nil && record.Seq > 0 && record.Error == nil
}

// isFinished reports whether this block, or one around it, has a result.
func (p *past) isFinished(block string) bool {
	for ; block != ""; block = ParentOf(block) {
		if record := p.records[block]; record != nil && record.Seq > 0 {
			return true
		}
	}
	return false
}

// givesNull is true for a step that a finished block has not recorded, unless the block was stopped before it. A null
// would then run code that never ran.
func (p *past) givesNull(step *Step, trial *blockTrial) bool {
	block := step.parent.key
	return step.isPast && step.isNew &&
		(p.hasSucceeded(block) || step.lateRoot == step || trial != nil && trial.missingIn[block] > 0)
}

// nullRank follows the results in the step's block, so that it wins no race, and precedes what stopped the block.
// A late step has its result at once.
func (p *past) nullRank(step *Step) float64 {
	if step.lateRoot == step && step.isPrompt() {
		return promptRank
	}
	return float64(p.lastResults[step.parent.key]) + 0.5
}

// blockTrial is a replay that enters the finished blocks, to find an effect that has left its block or has moved into
// one. An error stops only the coroutine that has it.
type blockTrial struct {
	replay *Replay
	// hasMismatch means that a step outside the finished blocks differs from its record.
	hasMismatch bool
	missing     map[string]*effect
	missingIn   map[string]int
	changed     []*effect
	entered     map[string]bool
	// unrecorded counts the calls without a record, by SCOPE.NAME. They may be recorded steps with another key.
	unrecorded map[string]map[string]int
	// passed has the undeclared new steps for which a succeeded block has waited.
	passed []*Step
	// lateRequests has the last request for each name path of late steps.
	lateRequests map[string]moment
}

type moment struct {
	seen uint64
	turn int
}

// verifyFinishedBlocks runs the trial. If the code matches the journal in it, the replay enters the blocks too.
func (r *Replay) verifyFinishedBlocks(inner []*Record) {
	isEmpty := func(record *Record) bool { return record.Spec.Kind.isBlock() && record.Spec.Excerpt == withoutSteps }
	if r.options.IsSampled || len(inner) == 0 && !slices.ContainsFunc(r.records, isEmpty) {
		return
	}
	p := newPast(r.records, inner)
	t := newBlockTrial(r.newTrial(r.records, p))
	defer t.replay.Close()
	turnsLeft := maxRounds(r.records)
	for ; turnsLeft > 0 && t.replay.HasTurn(); turnsLeft-- {
		t.replay.runTurn()
	}
	r.unverified = t.unverified()
	if effect := t.omitted(); effect != nil {
		r.diverged(omittedEffect(effect))
	} else if step := t.firstPassed(); step != nil {
		r.diverged(passedStep(step))
	} else if !t.hasMismatch && turnsLeft > 0 && t.replay.journal.isReplayed() {
		r.reenter(p)
	}
}

func newBlockTrial(r *Replay) *blockTrial {
	t := &blockTrial{
		replay: r, missing: map[string]*effect{}, missingIn: map[string]int{}, entered: map[string]bool{},
		unrecorded: map[string]map[string]int{}, lateRequests: map[string]moment{},
	}
	r.blockTrial = t
	for _, record := range r.past.inner {
		key := record.Step
		if record.Spec.Kind.isEffect() && !isOwn(key) && !slices.Contains(r.definition.Retired, NameOf(key)) {
			t.missing[key] = &effect{key: key, spec: &record.Spec, isInRetiredBlock: !r.journal.has(key)}
			t.countMissing(key, 1)
		}
	}
	return t
}

func (t *blockTrial) countMissing(key string, change int) {
	for block := range blocksAround(key) {
		t.missingIn[block] += change
	}
}

func (t *blockTrial) onRequest(step *Step) {
	key, p := step.key, t.replay.past
	call := callOf(NameOf(key), &step.spec)
	if recorded := t.missing[key]; recorded != nil && step.spec.Kind.isEffect() {
		delete(t.missing, key)
		t.countMissing(key, -1)
		if call != callOf(NameOf(key), recorded.spec) {
			recorded.change, recorded.newName = changedCall, step.name
			t.changed = append(t.changed, recorded)
		}
	}
	if name := withoutInstance(key); p.records[key] == nil {
		if t.unrecorded[name] == nil {
			t.unrecorded[name] = map[string]int{}
		}
		t.unrecorded[name][call]++
	}
	t.entered[key] = p.blocks[key]
	if step.result == nil && !step.isPast && step.lateRoot == step {
		step.isSkipped = true
		t.replay.receive(&Record{Step: key}, t.lateRank(step))
	}
}

// lateRank is prompt, except in a loop of only late steps, which would keep every recorded result from its turn.
func (t *blockTrial) lateRank(step *Step) float64 {
	path, now := namePath(step.key), moment{t.replay.seen, t.replay.turn}
	last, ok := t.lateRequests[path]
	t.lateRequests[path] = now
	if step.isPrompt() && (!ok || last.seen != now.seen || last.turn == now.turn) {
		return promptRank
	}
	return math.Inf(1)
}

func (t *blockTrial) onDelivery(step *Step) {
	kind := step.spec.Kind
	if step.isNew && step.lateRoot != step && t.replay.past.hasSucceeded(step.parent.key) &&
		step.parent.spec.Kind != Race && (kind.isEffect() || kind.isBlock() || kind == Await) {
		t.passed = append(t.passed, step)
	}
}

func (t *blockTrial) missingEffects() (effects []*effect) {
	for _, key := range slices.Sorted(maps.Keys(t.missing)) {
		effects = append(effects, t.missing[key])
	}
	return effects
}

// omitted returns an effect that the code of its block no longer requests.
func (t *blockTrial) omitted() *effect {
	for _, effect := range t.missingEffects() {
		step := effect.key
		for step != "" && !t.entered[ParentOf(step)] {
			step = ParentOf(step)
		}
		if step != "" && !effect.isInRetiredBlock && t.unrecorded[withoutInstance(step)] == nil &&
			t.replay.past.isFinished(ParentOf(step)) {
			return effect
		}
	}
	return nil
}

// firstPassed returns a new step that can never run. A recorded step with another key is not new.
func (t *blockTrial) firstPassed() *Step {
	unrequested := map[string]bool{}
	for key := range t.replay.journal.records {
		unrequested[withoutInstance(key)] = true
	}
	for _, step := range t.passed {
		if !unrequested[withoutInstance(step.key)] {
			return step
		}
	}
	return nil
}

func (t *blockTrial) unverified() *unverifiedEffects {
	if len(t.missing)+len(t.changed) == 0 {
		return nil
	}
	u := &unverifiedEffects{recordedPaths: map[string]bool{}}
	for key := range t.replay.past.records {
		u.recordedPaths[namePath(key)] = true
	}
	for _, effect := range t.missingEffects() {
		// An effect is still in its block if that makes the same call with the same name.
		calls, call := t.unrecorded[withoutInstance(effect.key)], callOf(NameOf(effect.key), effect.spec)
		if calls[call] > 0 {
			calls[call]--
			effect.change = changedKey
		}
		u.add(effect)
	}
	for _, effect := range t.changed {
		u.add(effect)
	}
	return u
}
