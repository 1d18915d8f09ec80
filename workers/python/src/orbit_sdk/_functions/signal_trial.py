"""A trial replay in which some signals are missing or arrive later. It sends nothing, and traces what the code does."""

from collections.abc import Callable, Collection, Iterable
from copy import copy

from .._gen import worker_pb2 as pb
from .finished_blocks import KnownBlocks
from .journal import INPUT_FIELDS
from .loop import Scope
from .replay import Replay
from .step import Request
from .step_log import Records
from .unused_signals import END, Trace, TracedStep


class SignalTrial(Replay):
    def __init__(self, replay: Replay, steps: Records, closed_blocks: Records) -> None:
        super().__init__(replay.function, replay.task, steps, None)
        self.is_trial = self.loop.is_silent = True
        self.is_mocked = replay.is_mocked
        if closed_blocks:
            iterations = [it for it in steps if it.step.rpartition("#")[2].isdigit()]
            self.entered = KnownBlocks([*closed_blocks, *iterations], is_sampled=False)
            self.journal.add_inner(it for it in closed_blocks if it.step not in self.journal.unrequested)
        # The steps at which loops were stopped. Their inputs may differ from the recorded ones.
        self.stopped_keys: Collection[str] = ()
        self._real = replay
        self._trace: Trace = {}
        self._scope_key = ""
        self._omitted: Collection[str] = ()
        self._visible: Callable[[Request], object] = lambda _: None
        # The code has caused these results itself.
        self._cancelled = {it.step for it in (*steps, *closed_blocks) if it.error_code == "STEP_CANCELLED"}
        # The step whose result the code reacts to.
        self._cause = ""

    def run(self, scope_key: str, omitted: Collection[str], visible: Callable[[Request], object]) -> Trace | None:
        """Runs until this scope ends, or no result is left. None if the code fails or diverges.

        `visible` returns the state that the body of a step may read.
        """
        self._scope_key, self._omitted, self._visible = scope_key, omitted, visible
        end_cause: str | None = None
        while True:
            self._real.loop.runs += 1  # The watchdog must see the progress.
            self.run_turn()
            if end_cause is None and (END in self._trace or self.listeners.ending_of(scope_key)):
                end_cause = self._cause
            if self.failure or END in self._trace or not self._deliver_next():
                break
        ending = None if self.failure or END in self._trace else self.listeners.ending_of(scope_key)
        if ending and (entry := ending.entry()):
            self._note_end(entry)
        if END in self._trace:
            self._trace[END].cause = end_cause or ""
        return None if self.failure else {key: copy(step) for key, step in self._trace.items()}

    def _deliver_next(self) -> bool:
        if request := self.results.peek():
            if request.key not in self._cancelled and request.key not in self._omitted:
                self._cause = request.key
            if (step := self._trace.get(request.key)) and request.kind == "sleep" and request.task:
                step.is_lost_timer = request.task.is_abandoned
        return self.results.deliver_next()

    def start(self, request: Request) -> None:
        call = request.spec.get("target"), *map(request.spec.get, INPUT_FIELDS)
        visible = self._visible(request) if request.kind == "inline" else None
        self._trace[request.key] = TracedStep(request.kind, call, visible, self._cause)
        request.accepts_recorded |= request.key in self.stopped_keys
        super().start(request)

    def forget(self, request: Request) -> None:
        """A block whose steps the trial lacks may have read the state at any time until now."""
        is_known = self.entered and request.key in self.entered
        if request.enter and not is_known and END not in self._trace and (step := self._trace.get(request.key)):
            step.visible = self._visible(request)
        super().forget(request)

    def emit_cancel(self, request: Request, *, is_first: bool = False) -> pb.FunctionEntry | None:
        """After a timeout, the code waits until its block has stopped."""
        if request.enter and request.key in self._omitted:
            self.receive(pb.FunctionStep(step=request.key, error_code="STEP_CANCELLED"))
        return super().emit_cancel(request, is_first=is_first)

    def end(self, scope: Scope, entry: pb.FunctionEntry, unhandled: Iterable[str] = ()) -> None:
        if scope.key == self._scope_key and not scope.is_closed:
            self._note_end(entry)
        super().end(scope, entry)

    def _note_end(self, entry: pb.FunctionEntry) -> None:
        self._trace[END] = TracedStep(END, (entry.action, entry.payload), None, self._cause)
