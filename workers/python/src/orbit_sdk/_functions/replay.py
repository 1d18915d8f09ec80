"""Runs the code of one activation. Results go in, and entries come out. No I/O.

Recorded and new results take the same path: one at a time, in history order, each after the code has blocked.
"""

import time
from collections import Counter, deque
from collections.abc import Callable, Generator, Iterable
from functools import partial
from typing import Any, NoReturn

from .. import _failures, _json
from .._context import current_context
from .._errors import Failure
from .._gen import worker_pb2 as pb
from . import background, journal, unused_signals, waiting
from .captured import Snapshot
from .definition import Function
from .finished_blocks import KnownBlocks, UnverifiedEffects, has_changed
from .gate import Gate, Pending
from .journal import SKIPPED, Journal, difference
from .kept_signals import KeptSignals
from .late import InsertedSteps
from .listeners import Listeners
from .loop import SCOPE, Loop, Scope
from .losers import Losers
from .names import blocks_around, name_path
from .overlaps import Overlaps
from .pending_signals import PendingSignals
from .results import Results
from .signals import COLLECTED, Signals, is_collected, unhandled_entry
from .step import Abort, Request, source_line
from .step_log import StepLog
from .stopped_loops import StoppedLoops
from .trials import Trials
from .unread import UnreadResults

IDLE_SECONDS = 300.0


class Replay:
    """After `advance`, either `failure` is set, or `outbox` has the entries that may be sent."""

    def __init__(
        self, function: Function[Any, Any], task: pb.Task, steps: Iterable[pb.FunctionStep], trials: Trials | None
    ) -> None:
        self.function, self.task = function, task
        # None after the replay, because it holds the whole journal.
        self.trials = trials
        # Runs the trial of the finished blocks, before the code starts.
        self.verify_blocks: Callable[[], None] | None = None
        self.unverified = UnverifiedEffects()
        # True if the sample has left a doubt. The code then does not start.
        self.needs_full_journal = False
        # True if only a new replay can undo the change of a signal that goes back, or has all steps for a trial.
        self.needs_restart = False
        # The finished blocks whose code runs again.
        self.entered: KnownBlocks | None = None
        # True if the code of a block has changed a variable outside it.
        self.has_outer_writes = False
        self.build_id = ""
        self.idle_seconds = IDLE_SECONDS
        # Starts an execution with the worker's credentials.
        self.start_execution: Callable[..., object] | None = None
        self.is_trial = False
        # True under `orbit test`, where mocks replace the bodies.
        self.is_mocked = False
        self.root = Scope(task.step_id.rpartition(".")[0])
        self.journal = Journal(self.root.key, steps, function._retired)
        self.loop = Loop(task.idempotency_key, self.root, self.refuse, partial(waiting.start_timer, self))
        self.outbox: deque[pb.FunctionEntry] = deque()
        self.signals = Signals()
        self.kept = KeptSignals(self)
        self.unread = UnreadResults(self)
        self.listeners = Listeners(self)
        self.losers = Losers(self)
        self.overlaps = Overlaps(self)
        self.log = StepLog()
        self.pending = PendingSignals(self)
        self.stopped_loops = StoppedLoops(self)
        self.gate = Gate(self.outbox, self.is_void)
        self.results = Results(self)
        self.inserted = InsertedSteps(self)
        if trials:
            self.inserted.has_passed = trials.has_passed
        self._failed_tasks = background.FailedTasks(self)
        self.failure: Failure | None = None
        # Requested steps whose result is not yet delivered.
        self.open: dict[str, Request] = {}
        # Open inline steps whose body is not running.
        self.undispatched: set[str] = set()
        # Open inline steps with a timeout that begins at their dispatch.
        self.timed_bodies: set[str] = set()
        # Steps that were garbage-collected without an await.
        self.discarded: list[Request] = []
        # Inline steps whose body has used the context.
        self.invalid_bodies: set[str] = set()
        # Open blocks whose end is decided, so that the node would ignore further entries for them.
        self.decided: set[str] = set()
        # Open steps that get a result without further code. Long sleeps are kept apart.
        self._expected: set[str] = set()
        self._long_sleeps: set[str] = set()
        self._late: set[str] = set()
        # The open scopes by their path of names. A sample has only the newest of each.
        self._scope_paths: Counter[str] = Counter()
        # Entries that wait until the code is blocked after the end of the replay.
        cancels = [*self.journal.to_cancel, *self.kept.open_markers()]
        self._held = [Pending(pb.FunctionEntry(action="cancel", step=key, seen=0)) for key in cancels]
        if block := self.journal.open_retired_block:
            self.fail(f"the retired step {block} is still open; keep its code until it ends", "FUNCTION_DIVERGED")

    @property
    def turn(self) -> int:
        return self.loop.turn

    @property
    def is_replaying(self) -> bool:
        return bool(self.journal.unrequested)

    @property
    def only_sleeps(self) -> bool:
        return bool(self._long_sleeps) and not self._expected

    def dispatchable(self) -> set[str]:
        if self.needs_restart:
            return set()
        return self.undispatched & self._late if self.is_replaying else self.undispatched

    def is_only_open(self, key: str) -> bool:
        """True if no other result can precede that of this step."""
        is_live = not (self.is_replaying or self.needs_restart)
        return is_live and key in self.open and len(self.open) == self.open[key].scope.depth + 1

    def receive(self, result: pb.FunctionStep) -> None:
        key = result.step
        self._failed_tasks.receive(result)
        self.kept.note_result(result)
        if key in self.open or key in self.gate.stopping or key in self.signals.stopped:
            self.results.add(result)
            if request := self.open.get(key):
                self.unread.receive(request, result)
                if request.inner:
                    request.inner.has_result = True
                    self.decided.add(key)
                # A replay skips the code of this branch, whose end has decided the race.
                if request.enter and request.scope.kind == "race" and result.error_code != "STEP_CANCELLED":
                    request.scope.has_result = True
                    self.decided.add(request.scope.key)
        elif key in self.journal.unrequested:
            self.journal.results[key] = result
        else:
            self.journal.retired_waits.update(result)

    def advance(self) -> None:
        """Delivers results until the code needs one that has not arrived."""
        if verify := self.verify_blocks:
            self.verify_blocks = None
            verify()
        if self.needs_restart and self.is_mocked:
            message = "a loser has given its signal back, so the code is replayed"
            self.failure = Failure("FUNCTION_INVALID", message, retryable=True)
        if self.needs_full_journal or self.needs_restart:
            return
        is_first = self.turn == 0 and not self.is_trial
        if is_first and (overlap := self.journal.describe_retired_overlap(self.function._retired)):
            self.fail(overlap, "FUNCTION_DIVERGED")
        while True:
            self.run_turn()
            if self.failure or self.needs_restart or (self.is_trial and not self.is_replaying):
                return
            if self.inserted.undecided:
                self.inserted.insert_passed()
            if self.results.deliver_next():
                if self.needs_restart:
                    return self.advance()
                continue
            if not self.inserted.skippable or self.inserted.awaited():
                break
            self.inserted.decide_skips(self.inserted.skippable)
        if self.is_replaying:
            self._release_late_steps()
            return
        if overlooked := self.losers.find_overlooked():
            self.outbox.append(pb.FunctionEntry(action="cancel", step=overlooked.key, seen=0))
            self.needs_restart = True
            return
        self.losers.review()
        self._failed_tasks.review()
        self._release_held()
        self.signals.report(self.task.execution_id)
        self.trials, self.log.is_limited = None, not self.is_mocked
        if not (self.root.is_closed or self._expected or self._long_sleeps):
            self.fail(self._failed_tasks.describe_first() or background.describe_foreign_wait(self))

    def run_turn(self) -> None:
        self.loop.turn += 1
        self.loop.run_until_blocked()
        self.losers.resume_awaited()
        while not self.failure and self.listeners.review():
            self.loop.run_until_blocked()
        self.kept.review()
        self.listeners.backlog.review()

    def has_unrequested_in(self, scope: Scope) -> bool:
        return not scope.is_finished and any(key.startswith(f"{scope.key}.") for key in self.journal.unrequested)

    def close(self) -> None:
        """Unwinds the code, which can add no more steps."""
        for scope in [self.root, *(request.inner for request in self.open.values() if request.inner)]:
            self.loop.close_scope(scope)
        self.loop.run_until_blocked()

    def fail(self, message: str, code: str = "FUNCTION_INVALID") -> None:
        self.failure = self.failure or Failure(code, message, retryable=False)

    def refuse(self, message: str) -> NoReturn:
        """Fails the activation for a misuse, unless it is in the clean-up of dropped code."""
        if not SCOPE.get(self.root).is_closed:
            self.fail(f"{source_line()}: {message}")
        raise Abort(message)

    def current_scope(self) -> Scope:
        if self.loop.is_running():
            return SCOPE.get(self.root)
        if body := current_context():
            self.invalid_bodies.add(body.step_id)
            self.refuse(f"the body of step {body.step_id} uses the function's ctx; use ctx.scope to group steps")
        if not self.root.is_closed:
            self.refuse("ctx is used outside its function")
        return self.root

    def wait_for(self, request: Request) -> Generator[Any, Any, Any]:
        return waiting.wait_for(self, request)

    def start(self, request: Request) -> None:
        while self.discarded:
            if not (discarded := self.discarded.pop()).scope.is_closed:
                self.fail(f"{discarded} is never awaited")
        key, scope = request.key, request.scope
        self.open[key], scope.open_steps[key] = request, None
        background.note_start(self, request)
        if request.late_root and not scope.is_finished:
            self._late.add(key)
        if scope.is_finished or key in self.journal.inner:
            self._start_finished(request)
        elif (recorded := self.journal.unrequested.pop(key, None)) is not None:
            self._resume(request, recorded)
        elif request.late and self.is_replaying and not scope.is_new:
            self.inserted.undecided.append(request)
            (self.inserted.skippable.append if request.late == "skip" else self.add)(request)
        else:
            self.add(request)

    def end(self, scope: Scope, entry: pb.FunctionEntry, unhandled: Iterable[str] = ()) -> None:
        """Ends a scope or the function with this entry. The node lists the signals of the `unhandled` waits."""
        if not scope.is_closed and entry.action != "fail" and unused_signals.needs_replay(self, scope):
            self.needs_restart = True
        elif not scope.is_closed:
            scope.has_failed = entry.action == "fail"
            self.unread.give_back_in(scope, is_failure=scope.has_failed)
            if scope.has_failed:
                self.unread.give_back_beside(scope)
                self.listeners.backlog.stop(scope)
            else:
                unhandled = [*unhandled, *unused_signals.settle(self, scope, entry)]
                self.listeners.backlog.list_due(scope)
            self.kept.end(scope, entry)
            self._close_scope(scope)
            # A signal that goes back reaches a later wait, so it is not listed.
            consumed = (wait for wait in dict.fromkeys(unhandled) if wait not in scope.given_back)
            for listing in (
                unhandled_entry(scope, wait) for wait in consumed if wait not in self.listeners.backlog.listed
            ):
                if listing.step not in self.journal.internal:
                    self.emit(listing, scope)
            self.emit(entry, scope)
            self.expect_result(scope)
            if scope.parent and scope.parent.kind == "race":
                self.decided.add(scope.parent.key)

    def expect_result(self, scope: Scope) -> None:
        if scope.key in self.open:
            self._expected.add(scope.key)

    def awaited_late_roots(self) -> list[str]:
        """The late steps and blocks that the code waits for, and that may continue."""
        roots = {self.open[key].late_root for key in self._late if key in self._expected or key in self._long_sleeps}
        awaited = set(filter(None, roots - self._unreplayed_blocks()))
        return sorted(awaited & self.inserted.awaited() or awaited)

    def on_bug(self, error: BaseException) -> None:
        self.failure = self.failure or _failures.unhandled(error, stack_trace=self.function._options.stack_traces)

    def _unreplayed_blocks(self) -> set[str]:
        """A late block must first replay its own steps, or a renamed one would run again."""
        if any((inner := self.open[key].inner) and not inner.is_new for key in self._late):
            return {block for key in self.journal.unrequested for block in blocks_around(key)}
        return set()

    def _release_late_steps(self) -> None:
        """The code is blocked before the end of the journal. Only a late step can explain that."""
        if not self.awaited_late_roots():
            added = (self.open.get(it.entry.step) for it in self._held if it.request)
            late_results = self.trials.results.values() if self.trials else ()
            self.fail(self.journal.describe_missing(next(filter(None, added), None), late_results), "FUNCTION_DIVERGED")
        if self.failure or self.is_trial:
            return
        assert self.trials
        blocked = self._unreplayed_blocks()
        if inserted := self.inserted.awaited():
            roots = {it.late_root for it in self._held if it.late_root}
            blocked |= {root for root in roots if inserted.isdisjoint([root, *blocks_around(root)])}
        released = [it for it in self._held if it.late_root and it.late_root not in blocked]
        for entry, root in ((it.entry, it.late_root) for it in released if it.request):
            if not root or (spec := _json.parse(entry.spec)).get("digest") == SKIPPED:
                continue
            if (reason := self.trials.describe_failure(root)) is not None:
                message = f"the late step {entry.step} at {spec['source']} could repeat a recorded step"
                self.fail(f"{message}; in a trial replay where late steps return None: {reason}", "FUNCTION_DIVERGED")
                return
            if (new := self.open.get(entry.step)) and (doubt := self.unverified.describe_conflict(new, is_late=True)):
                self.fail(doubt, "FUNCTION_DIVERGED")
                return
        self.gate.send(released)
        self._held = [it for it in self._held if not it.late_root or it.late_root in blocked]

    def note_recorded(self, request: Request, recorded: dict[str, Any]) -> None:
        request.recorded = recorded
        request.is_skipped = recorded.get("digest") == SKIPPED
        journal.accept_new_nulls(request, recorded)
        self.inserted.note_recorded(request, recorded)
        self._note_step(request)

    def _note_step(self, request: Request) -> None:
        """The node has this step, or will have it."""
        request.scope.only_waits &= request.kind in background.WAITS
        self.signals.note_step(request)
        self.kept.note_step(request)

    def _start_finished(self, request: Request) -> None:
        """Gives the code of a finished block its results again, for the sake of its outer variables."""
        if recorded := self.journal.inner.pop(request.key, None):
            self.note_recorded(request, recorded)
        self._enter_finished(request)
        if result := self.journal.results.pop(request.key, None):
            self.receive(result)
        elif request.late and not recorded:
            self.results.add_null(request, 0)

    def _enter_finished(self, request: Request) -> None:
        if request.enter and self.entered and request.key in self.entered:
            self.begin(request, request.recorded or {})
            if request.inner:
                request.inner.is_finished = True

    def _resume(self, request: Request, recorded: dict[str, Any]) -> None:
        self.note_recorded(request, recorded)
        if request.accepts_recorded and has_changed(request, recorded):
            self.unverified.add_accepted(request, recorded)
        # These values are no effects. In a test the code is unchanged, so another value shows a broken rule.
        request.accepts_recorded |= request.kind in ("publish", "attributes") and not self.is_mocked
        is_compared = not (request.is_skipped or request.kind == "iteration")
        if message := is_compared and (difference(request, recorded) or self.journal.describe_reordering(request)):
            self.fail(message, "FUNCTION_DIVERGED")
        elif result := self.journal.results.pop(request.key, None):
            self._enter_finished(request)
            self.receive(result)
        elif message := journal.describe_stale_compensation(request, recorded):
            self.fail(message, "FUNCTION_DIVERGED")
        else:
            self.begin(request, recorded)

    def add(self, request: Request) -> None:
        message = self.journal.retired_waits.describe_conflict(request) or self.unverified.describe_conflict(request)
        if message := message or self.journal.describe_reordering(request):
            self.fail(message, "FUNCTION_DIVERGED")
        elif request.kind != "iteration" and not self.is_void(request.scope):
            self._note_step(request)
            if request.kind == "await" and any(it.collects for it in request.scope.chain()):
                request.spec["excerpt"] = COLLECTED
            if self.build_id and self._is_sample_enough():
                request.spec["build_id"] = self.build_id
            self.emit(request.add_entry(is_mocked=self.is_mocked), request.scope, request)
        self.begin(request, request.spec)

    def _is_sample_enough(self) -> bool:
        """Of two open scopes with one path, the older may yet change an outer variable."""
        has_twins = self._scope_paths.total() > len(self._scope_paths)
        return not (self.unverified.effects or self.has_outer_writes or has_twins)

    def begin(self, request: Request, spec: dict[str, Any]) -> None:
        if request.enter and not request.is_skipped:
            request.inner = Scope(request.key, request.kind, request.scope, late_root=request.late_root)
            request.inner.is_new = request.scope.is_new if request.kind == "iteration" else spec is request.spec
            background.spawn(self, request.inner, request.enter, request.variables)
            return
        seconds = spec.get("ms", 0) / 1000 - (time.time() if spec.get("kind") == "sleep_until" else 0)
        (self._long_sleeps if seconds > self.idle_seconds else self._expected).add(request.key)
        if spec.get("kind") == "inline":
            self.undispatched.add(request.key)
            if "timeout_ms" in spec or "heartbeat_timeout_ms" in spec:
                self.timed_bodies.add(request.key)

    def watch(self, scope: Scope, body: object) -> None:
        """The body of a scope or iteration begins."""
        scope.body = body
        if not self.has_outer_writes:
            self._scope_paths[name_path(scope.key)] += 1
            scope.snapshot = Snapshot(body, self.function.code)

    def amend(self, requests: set[Request]) -> None:
        """Takes over a change in the specs of steps that are not recorded yet."""
        for it in self._held:
            if it.request and it.request in requests:
                it.entry.spec = _json.encode(it.request.spec)

    def is_added(self, request: Request) -> bool:
        """False for a late step that may yet be skipped."""
        return request not in self.inserted.skippable

    def cancel(self, request: Request) -> None:
        if self.kept.has_returned(request):
            request.task = request.future = None  # It stays open, so that the end of its scope waits for its result.
            return
        self.signals.note_stop(request)
        self.unread.discard(request)
        if request.inner:
            self.unread.stop(request.inner)
        self.forget(request)
        if self.is_added(request):
            self.gate.note_cancel(request, self.loop.ready_tasks())
            self.emit_cancel(request)

    def emit_cancel(self, request: Request, *, is_first: bool = False) -> pb.FunctionEntry | None:
        """Cancels a step whose result the code has not read. Returns the entry, unless it would have no effect.

        With `is_first`, it precedes all unsent entries after the step's own `add`. Its place must not depend on any
        other entry, because a replay repeats those that the node has ignored, such as the losers of a race.
        """
        if self.is_void(request.scope) or self.kept.has_returned(request):
            return None
        self.log.note_cancel(request)
        self.pending.note_cancel(request)
        seen = 0 if 0 < request.revocable_seq <= self.results.seen else self.results.seen
        entry = pb.FunctionEntry(action="cancel", step=request.key, seen=seen)
        after_add = (index + 1 for index, it in enumerate(self._held) if it.request is request)
        self._held.insert(max(after_add, default=0) if is_first else len(self._held), Pending(entry, request.late_root))
        return entry

    def awaits_revocation(self, request: Request, result: pb.FunctionStep) -> bool:
        """Takes a result that is due. True if a cancel takes it back, so that a second one follows."""
        entry = request.cancel_entry
        if entry is None or not result.is_revocable or result.seq <= entry.seen:
            return False
        # Entries apply in order. With later steps recorded, the cancel came from an older worker, which delivered this.
        if self.is_replaying and any(it.entry is entry for it in self._held):
            self._held = [it for it in self._held if it.entry is not entry]
            return False
        self._expected.add(request.key)
        return True

    def emit(self, entry: pb.FunctionEntry, scope: Scope, request: Request | None = None) -> None:
        self.kept.mark_in_races()
        if not self.is_void(scope):
            # Earlier code has received the results of the retired steps.
            entry.seen = max(self.results.seen, self.journal.last_retired_result)
            if request and request.kind == "await" and entry.action == "add" and is_collected(request):
                entry.ClearField("seen")
            self.hold(entry, scope, request)

    def hold(self, entry: pb.FunctionEntry, scope: Scope, request: Request | None = None) -> None:
        follows = self.gate.cancels_before(request) if request else ()
        self._held.append(Pending(entry, (request or scope).late_root, request, follows))

    def is_void(self, scope: Scope | None) -> bool:
        while scope and not scope.is_finished and scope.key not in self.decided:
            scope = scope.parent
        return scope is not None

    def _release_held(self) -> None:
        for it in self._held if self.unverified.effects else ():
            if it.request and not it.request.is_forgotten and (doubt := self.unverified.describe_conflict(it.request)):
                self.fail(doubt, "FUNCTION_DIVERGED")
        # The next replay needs the full journal, even if no further step is recorded before it.
        for it in self._held if self.has_outer_writes else ():
            if it.request and it.request.spec.pop("build_id", None):
                it.entry.spec = _json.encode(it.request.spec)
        self.gate.send(self._held)
        self._held = []

    def forget(self, request: Request) -> None:
        del self.open[request.key], request.scope.open_steps[request.key]
        request.is_forgotten = True
        self.pending.note_end(request)
        self.inserted.discard(request.key)
        if request.inner and not request.inner.is_closed:
            self.listeners.backlog.stop(request.inner)
            self._close_scope(request.inner)
        for keys in (self._expected, self._long_sleeps, self._late, self.undispatched, self.timed_bodies, self.decided):
            keys.discard(request.key)

    def _close_scope(self, scope: Scope) -> None:
        self.kept.stop(scope)
        self.loop.close_scope(scope)
        self.pending.close(scope)
        self.signals.note_unread(self.unread.take(scope))
        for key in list(scope.open_steps):
            self.signals.note_stop(self.open[key])
            self.forget(self.open[key])
        self.log.close(scope)
        if scope.snapshot:
            self._scope_paths -= Counter([name_path(scope.key)])
            self.has_outer_writes = self.has_outer_writes or scope.snapshot.has_changed()
            scope.snapshot = None
        self.listeners.backlog.close(scope)
