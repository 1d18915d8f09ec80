package replay

import (
	"container/heap"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Definition is the code of a function.
type Definition struct {
	Name string
	// Source is the line at which the code begins. It stands for the line of a return, which Go does not show.
	Source string
	// Retired has the ids of removed steps.
	Retired    []string
	HasSignals bool
	// HasIsolatedBlocks means that no block changes a variable outside it.
	HasIsolatedBlocks bool
	Main              func(r *Replay) Outcome
	// Encode converts a value to JSON. It must not panic.
	Encode func(value any) ([]byte, error)
	// FailingBody returns the body of an inline step that fails for good. Without a failure, the body succeeds.
	FailingBody func(failure *StepError) any
}

// Invocation is one run of a function.
type Invocation struct {
	ExecutionID, Version string
	Run                  int
	// Path is the function's key, such as main.
	Path            string
	Input           []byte
	Seed            string
	MaxPayloadBytes int
}

// Options are the settings of a host.
type Options struct {
	Logger  *slog.Logger
	BuildID string
	// ParkAfter is the duration above which a sleep counts as long.
	ParkAfter time.Duration
	// MaxTurn is the time for which code may run without waiting for a step. It is unlimited if it is not positive.
	MaxTurn time.Duration
	// OnAbort reports code that never yields or runs out of turn. It is called on any goroutine, even during Run.
	OnAbort func(*Fault)
	// IsSampled means that the replay must not enter finished blocks.
	IsSampled bool
	// IsTest means that no body runs, and the inputs of inline steps are sent.
	IsTest bool
}

// Replay is the state of one activation's code. Only Close may be called during Run.
type Replay struct {
	Invocation
	definition *Definition
	options    Options
	monitor    *monitor
	mutex      sync.Mutex
	isClosed   atomic.Bool
	fault      *Fault
	isTrial    bool

	// records is the whole journal, until the code has requested all of it.
	records []*Record
	journal *journal
	root    *Step
	open    openSteps
	results resultQueue
	outbox  outbox
	turn    int
	// seen is the seq of the last delivered result.
	seen uint64
	// isRepeatedTurn means that the current turn has run before.
	isRepeatedTurn bool
	needsRestart   bool

	current       *coroutine
	runnable      []*coroutine
	conditional   set[*coroutine]
	lastCondition string
	// isSignalTurn is true if the newest result is a signal, or that of a step of its handler.
	isSignalTurn  bool
	hasProgressed bool
	yielded       chan struct{}
	// causes has the signals of the code that has run in this turn.
	causes set[*receipt]
	// receiptLog has the signals that may be in the queue of a consumer, in the order in which code has read them.
	receiptLog []*receipt
	hasWakeups bool
	backlog    backlog
	// received counts the signals of all coroutines.
	received int64
	// clock orders the creation and the completion of futures.
	clock int
	// creators have futures that may be unstarted.
	creators set[*coroutine]

	endings       set[*Step]
	waitingBlocks map[string]bool
	unhandled     set[*Future]
	racingLosers  set[*Future]
	markers       map[string]*Step
	log           stepLog
	// script is set in a trial of the log.
	script *script
	// probe is set in a trial that lets stopped code go on.
	probe *probe
	// turnSignals has the signals of the coroutine that has received the newest result.
	turnSignals *heldList
	reviews     []*review
	// hasUntestedSignal means that a review has logged its warning.
	hasUntestedSignal bool
	// listed has the hashes of the waits whose signals are open items.
	listed  map[string]bool
	rewinds rewinds
	// lastWaits has the newest wait that has taken a signal in each finished block of the journal.
	lastWaits map[string]*Record
	// continuation is the line at which the code has asked to continue as new.
	continuation string
	nextInput    nextInput
	applied      []string

	late       lateTrials
	inserted   insertedSteps
	past       *past
	nullsLeft  int
	blockTrial *blockTrial
	unverified *unverifiedEffects
}

// New returns a replay whose code has not started. It owns the records.
func New(definition *Definition, invocation Invocation, records []*Record, options Options) *Replay {
	return &Replay{
		Invocation: invocation, definition: definition, options: options, records: records,
		monitor: &monitor{onAbort: options.OnAbort}, yielded: make(chan struct{}),
		root: &Step{key: invocation.Path, spec: Spec{Source: definition.Source}},
		open: openSteps{byKey: map[string]*Step{}},
	}
}

// newTrial returns a replay of the same code that sends nothing. The caller must close it.
func (r *Replay) newTrial(records []*Record, past *past) *Replay {
	trial := New(r.definition, r.Invocation, records, r.options)
	trial.isTrial, trial.monitor, trial.waitingBlocks = true, r.monitor, r.waitingBlocks
	trial.rewinds.omitted = r.rewinds.omitted
	trial.load()
	trial.reenter(past)
	return trial
}

// load indexes the journal, and returns the records inside finished blocks.
func (r *Replay) load() (inner []*Record) {
	required, inner := splitJournal(r.records)
	r.journal = newJournal(r.Path, required, r.definition.Retired)
	r.journal.noteFinishedBlocks(inner)
	if r.definition.HasSignals {
		r.omitReturned()
		r.noteListed()
	}
	for _, key := range r.journal.orphans {
		r.push(r.root, Entry{Action: "cancel", Step: key})
	}
	for _, record := range inner {
		if record.Spec.Kind == Await {
			r.noteWait(record.Step)
			r.noteFinishedWait(record)
		}
	}
	return inner
}

// Run delivers all received results, and returns the entries that may be sent. The host must go on with next, which
// is another replay after a rewind.
func (r *Replay) Run() (next *Replay, entries []Entry) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.isClosed.Load() {
		return r, nil
	}
	defer r.monitor.watch(r.options.MaxTurn)()
	r.advance()
	for next := r.rewind(); next != nil; next = r.rewind() {
		r.handOver(next)
		r = next
	}
	if r.Fault() == nil && !r.needsRestart {
		r.settle()
	}
	entries, r.outbox.released = r.outbox.released, nil
	if r.Fault() != nil || r.needsRestart {
		return r, nil
	}
	return r, entries
}

// advance runs the code until it is blocked.
func (r *Replay) advance() {
	if r.journal == nil {
		if r.definition.HasSignals {
			r.rewinds.begin(r.records)
		}
		r.verifyFinishedBlocks(r.load())
	}
	r.runTurns()
	if r.Fault() == nil && r.journal.isReplayed() {
		r.revokeRacingLosers()
	}
}

// HasTurn reports whether Run has something to do.
func (r *Replay) HasTurn() bool {
	return r.Fault() == nil && !r.needsRestart && !r.HasEnded() && (r.turn == 0 || r.dueIndex(r.awaitedInserted()) >= 0)
}

// HasEnded reports whether the function has returned, failed or continued as new.
func (r *Replay) HasEnded() bool { return r.turn > 0 && r.root.block == nil }

// IsReplayed reports whether the code has requested every recorded step.
func (r *Replay) IsReplayed() bool { return r.journal != nil && r.journal.isReplayed() }

// NeedsRestart reports whether only a new activation can omit a signal that goes back, or has all steps for a trial.
func (r *Replay) NeedsRestart() bool { return r.needsRestart }

// Seen returns the seq of the last delivered result.
func (r *Replay) Seen() uint64 { return r.seen }

// Fault returns the reason why the activation must fail, or nil.
func (r *Replay) Fault() *Fault {
	if r.fault != nil {
		return r.fault
	}
	return r.monitor.fault.Load()
}

// Close ends all goroutines of the code, which runs their deferred calls. It waits for a concurrent Run.
func (r *Replay) Close() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.close()
}

func (r *Replay) close() {
	r.isClosed.Store(true)
	r.unwind(r.root)
	r.runCoroutines()
}

// unwind changes no step, so that the host may still read the replay.
func (r *Replay) unwind(step *Step) {
	if step.block == nil {
		return
	}
	for _, inner := range step.block.open.sorted() {
		r.unwind(inner)
	}
	for _, co := range step.block.coroutines.sorted() {
		r.kill(co)
	}
}

// Receive queues a new result.
func (r *Replay) Receive(result *Record) {
	r.rewinds.transcript.onResult(result)
	r.receive(result, float64(result.Seq))
}

func (r *Replay) receive(result *Record, rank float64) {
	if !r.journal.isReplayed() {
		r.journal.update(result)
	}
	if result.Error != nil {
		delete(r.journal.retiredWaits, result.Step)
	}
	step := r.open.byKey[result.Step]
	if step != nil && step.result == nil && !(step.isStopping && result.IsRevocable) {
		r.queue(step, result, rank)
	}
}

func (r *Replay) queue(step *Step, result *Record, rank float64) {
	step.result = result
	r.clock++
	heap.Push(&r.results, queued{step, result, rank, r.clock})
}

func (r *Replay) runTurns() {
	for r.HasTurn() {
		r.runTurn()
	}
}

func (r *Replay) runTurn() {
	r.monitor.beginTurn(r.options.MaxTurn)
	r.isRepeatedTurn = !r.journal.isReplayed() || r.rewinds.isCatchingUp
	clear(r.causes.order)
	if r.turn++; r.turn == 1 {
		r.enterBlock(r.root, func() Outcome { return r.definition.Main(r) })
	} else {
		r.deliverDue()
	}
	r.runCoroutines()
	r.reviewUnstarted()
	for r.endIdleBlocks() {
		r.runCoroutines()
	}
	r.backlog.clearIfIdle()
	r.insertLateSteps()
}

func (r *Replay) deliver(step *Step, result *Record, isInserted bool) {
	// A cancel has taken the result back, or the step's block has ended.
	if step.result != result || r.open.byKey[step.key] != step {
		return
	}
	if step.isWithheld = r.withholds(step, result); step.isWithheld {
		return
	}
	r.remove(step)
	step.isDelivered = true
	// A late step is delivered before older results, which the code may still leave behind.
	isEarly := isInserted || step.lateRoot != nil && !r.journal.isReplayed()
	mayHoldSignal := !step.isSkipped && (step.spec.Kind == Await || step.spec.Kind.isBlock())
	if !result.IsLocal && (!isEarly || mayHoldSignal) {
		r.seen = max(r.seen, result.Seq)
	}
	r.late.onDelivery(step, result)
	if r.blockTrial != nil {
		r.blockTrial.onDelivery(step)
	}
	r.noteSignal(step, result)
	r.logDelivery(step)
	step.onResult(result)
}

// settle releases the entries of code that is blocked or has ended.
func (r *Replay) settle() {
	if block := r.journal.openRetiredBlock; block != "" {
		r.diverged(fmt.Sprintf("the retired step %s is still open; keep its code until it ends", block))
	}
	r.confirmApplied()
	if !r.journal.isReplayed() {
		r.releaseLateSteps()
		return
	}
	r.records, r.late = nil, lateTrials{}
	if r.HasEnded() {
		r.results = nil
	}
	r.reviewUnhandled()
	r.listDropped()
	r.listUnused()
	r.log.isLimited = !r.options.IsTest
	r.release()
	r.trimTranscript()
	if !r.HasEnded() && r.Waiting() <= len(r.markers) {
		r.invalid("the code waits at %s, but no step is open that could end the wait", r.lastCondition)
	}
}

func (r *Replay) invalid(format string, arguments ...any) {
	r.fail(&Fault{Code: Invalid, Message: fmt.Sprintf(format, arguments...)})
}

func (r *Replay) diverged(message string) {
	if r.blockTrial != nil {
		r.blockTrial.hasMismatch = true
	}
	r.fail(&Fault{Code: Diverged, Message: message})
}

// fail ignores the code of finished blocks and of their trial. An error there stops only its coroutine.
func (r *Replay) fail(fault *Fault) {
	if r.fault == nil && r.blockTrial == nil && (r.current == nil || !r.current.block.isPast) {
		r.fault = fault
	}
}

// Misuse fails the activation, and ends the calling coroutine. The code cannot handle it.
func (r *Replay) Misuse(format string, arguments ...any) {
	if co, source := r.enter(forStep); co != nil {
		co.misuse("%s: %s", source, fmt.Sprintf(format, arguments...))
	}
}

func (co *coroutine) misuse(format string, arguments ...any) {
	co.replay.invalid(format, arguments...)
	co.exit()
}

// IsLive reports whether the calling code runs for the first time.
func (r *Replay) IsLive() bool {
	if !inspectCaller().isCoroutine {
		return true
	}
	co := r.current
	return !r.isTrial && !r.isRepeatedTurn && co != nil && !co.block.isPast && !co.isUnwinding
}

func (r *Replay) warn(format string, arguments ...any) {
	if !r.isTrial {
		r.options.Logger.Warn("orbit: "+fmt.Sprintf(format, arguments...),
			"function", r.definition.Name, "execution", r.ExecutionID)
	}
}

// Derive returns 32 hex digits that are the same in every replay. Open runs depend on the formula.
func (r *Replay) Derive(name string) string {
	co, _ := r.enter(forStep)
	if co == nil {
		return Hash(name)
	}
	return Hash(fmt.Sprintf("%q %q %q %d", r.Seed, co.block.key, name, co.block.count(name)))
}

// Logger returns that of the host.
func (r *Replay) Logger() *slog.Logger { return r.options.Logger }

// IsTest reports whether mocks replace the bodies of steps.
func (r *Replay) IsTest() bool { return r.options.IsTest }
