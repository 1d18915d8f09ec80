package replay

// Step is a requested step, an iteration, or the function itself.
type Step struct {
	key    string
	spec   Spec
	parent *Step
	depth  int
	// name differs from that in the key if was has matched.
	name, was string
	// block is set while the code inside it runs.
	block  *block
	body   *Body
	future *Future
	// owner has requested it.
	owner *coroutine
	// lateRoot is the innermost step that is declared late: this one, or a block around it.
	lateRoot *Step
	// retiredConsumer is a retired step that may have the signal of this new wait.
	retiredConsumer string

	// isNew means that the journal did not have it. isConfirmed means that the node has recorded it for certain.
	isNew, isConfirmed bool
	// isPast marks a finished block that the replay enters, and the steps in it. Nothing is sent for them.
	isPast             bool
	maySkip, isSkipped bool
	// isStopping means that it has a cancel entry, which takes back a revocable result.
	isCancelled, isStopping bool
	// isWithheld means that its result was due while its block was ending.
	isDelivered, isWithheld bool
	isRunning, isLongSleep  bool
	// returnsSignal is false for a recorded wait whose signal the node never takes back.
	returnsSignal bool
	// hasReceived means that the code has read the signal of this wait, or of one inside this block.
	hasReceived bool
	// hasFailed means that the code of this block has failed, or that of its branch or iteration.
	hasFailed bool
	// hasActed and signals describe the steps inside a block.
	hasActed bool
	signals  []string
	// pending has the last signals of a race's branch, until a later step is recorded for certain.
	pending []pendingSignal
	// handling is the signal that has led to it.
	handling *handling
	// isOfHandler is also true in code that a handler has woken.
	isOfHandler bool
	receipts    []*receipt
	// lastMain is the code of a scope, or of the latest iteration of a repeat. It stays set when that has ended.
	lastMain *coroutine
	// These describe it to a trial. cause is the newest signal that its owner had, and position that of its result.
	origin     origin
	cause      *heldSignal
	position   uint64
	logBytes   int
	wasEntered bool

	// result is queued or delivered.
	result   *Record
	onResult func(*Record)
}

// Body is the code of an inline step, and its input.
type Body struct {
	Handler any
	Input   []byte
}

// block is the state of a running scope, iteration, race or repeat.
type block struct {
	open       set[*Step]
	coroutines set[*coroutine]
	main       *coroutine
	counts     map[string]int
	// unread has the started futures whose results no code has read.
	unread set[*Future]
	// holders has the background coroutines that may have pending signals, even if they have ended or are cancelled.
	holders set[*coroutine]
	// losers may take a signal, although they have lost a Select or were left behind by a failed All.
	losers set[*Future]
	// outcome is set while the block waits for its listeners.
	outcome *Outcome
}

func newStep(key string, spec Spec, parent *Step) *Step {
	return &Step{
		key: key, spec: spec, parent: parent, depth: parent.depth + 1,
		lateRoot: parent.lateRoot, isPast: parent.isPast, isNew: parent.isNew,
	}
}

// count counts a use of a name in this block, and returns its number.
func (s *Step) count(name string) int {
	if s.block.counts == nil {
		s.block.counts = map[string]int{}
	}
	s.block.counts[name]++
	return s.block.counts[name]
}

func (s *Step) isInside(block *Step) bool {
	for s != nil && s != block {
		s = s.parent
	}
	return s != nil
}

// isOver is true if the node has ended the block or one around it, as for the loser of a race.
func (s *Step) isOver() bool { return s != nil && (s.result != nil || s.parent.isOver()) }

func (s *Step) isRevocable() bool { return s.result != nil && s.result.IsRevocable }

func (s *Step) isTimed() bool {
	return s.body != nil && (s.spec.TimeoutMs != nil || s.spec.HeartbeatTimeoutMs != nil)
}

func (s *Step) String() string {
	if s.spec.Source == "" {
		return s.key
	}
	return s.key + " at " + s.spec.Source
}

// openSteps has the requested steps whose results the code has not seen, with counts that would otherwise need a scan.
type openSteps struct {
	byKey                                      map[string]*Step
	late                                       set[*Step]
	entered, inline, running, timed, longSleep int
}

func (o *openSteps) tally(step *Step, change int) {
	if step.body != nil {
		o.inline += change
	}
	if step.isTimed() {
		o.timed += change
	}
	if step.isLongSleep {
		o.longSleep += change
	}
}

func (r *Replay) add(step *Step) {
	r.open.byKey[step.key] = step
	step.parent.block.open.add(step)
	if step.lateRoot != nil {
		r.open.late.add(step)
	}
	r.open.tally(step, 1)
}

func (r *Replay) remove(step *Step) {
	r.leave(step)
	r.SetRunning(step.key, false)
	delete(r.open.byKey, step.key)
	step.parent.block.open.delete(step)
	r.open.late.delete(step)
	r.open.tally(step, -1)
	step.body = nil
}

func (r *Replay) openBlock(step *Step) {
	step.block, step.wasEntered = &block{}, true
	r.open.late.delete(step)
	if step.parent != nil {
		r.open.entered++
	}
}

// leave drops the code and the steps inside a block.
func (r *Replay) leave(step *Step) {
	if step.block == nil {
		return
	}
	r.dropBacklogIn(step)
	for _, inner := range step.block.open.sorted() {
		r.remove(inner)
	}
	for _, co := range step.block.coroutines.sorted() {
		r.kill(co)
	}
	for _, future := range step.block.unread.sorted() {
		r.unhandled.delete(future)
	}
	step.block = nil
	r.endings.delete(step)
	if step.lateRoot != nil {
		r.open.late.add(step)
	}
	if step.parent != nil {
		r.open.entered--
	}
	if r.script != nil && step.parent != nil {
		r.queueScripted(step)
	}
}

// Waiting returns the number of steps that can get a result without further code.
func (r *Replay) Waiting() int { return len(r.open.byKey) - r.open.entered }

// Running returns the number of inline steps whose bodies run.
func (r *Replay) Running() int { return r.open.running }

// OnlySleepsLong reports whether every waiting step is a sleep that is longer than ParkAfter.
func (r *Replay) OnlySleepsLong() bool { return r.open.longSleep == r.Waiting() }

// HasTimedBodies reports whether an open inline step has a timeout, which begins at its dispatch.
func (r *Replay) HasTimedBodies() bool { return r.open.timed > 0 }

// Body returns the body of an open inline step, or nil.
func (r *Replay) Body(key string) *Body {
	if step := r.open.byKey[key]; step != nil {
		return step.body
	}
	return nil
}

// SetRunning notes whether the body of an open step runs.
func (r *Replay) SetRunning(key string, isRunning bool) {
	step := r.open.byKey[key]
	if step == nil || step.isRunning == isRunning {
		return
	}
	if step.isRunning = isRunning; isRunning {
		r.open.running++
	} else {
		r.open.running--
	}
}

// IsNext reports whether no other result can precede that of a running inline step.
func (r *Replay) IsNext(key string) bool {
	step := r.open.byKey[key]
	return step != nil && step.isRunning && step.result == nil && !step.isCancelled &&
		len(r.open.byKey) == step.depth && r.journal.isReplayed()
}

// Demand returns the number of inline steps that may start. During a replay, those are only the listed late ones.
func (r *Replay) Demand(limit int) (count int, only []string) {
	if r.journal.isReplayed() {
		return min(r.open.inline-r.open.running, limit), nil
	}
	for _, step := range r.open.late.sorted() {
		if step.body != nil && !step.isRunning && len(only) < limit {
			only = append(only, step.key)
		}
	}
	return len(only), only
}
