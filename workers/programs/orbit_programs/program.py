"""The language of the generated programs.

A block takes the integer `v` and returns the next one. Each step's input has the current `v`, so a wrong or missing
result shows in every later effect. A *label* names one execution of a statement: `0/4.2/7` is statement 7, in
iteration 2 of statement 4, in run 0. It is the same in all languages, and survives an edit.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum, auto

ITEMS = 3
"""The iterations of a loop, and the items of a fan-out."""
DUE_DAY = 2
"""The day of the date in a typed result."""
WINDOW_MS = 40
"""The time from a clock reading to the deadline that the code derives from it."""
PERIOD_MS = 50
"""The last sleep beside a listener without steps."""
PROBES = ("nap", "work")
"""The names of the sleep and the step after which the code reports a count of signals."""


class Form(StrEnum):
    """A kind of statement. The templates in `languages` show the code of each."""

    STEP = auto()
    CALL = auto()
    CLOSURE = auto()
    DEFAULT_PARAMETER = auto()
    CAMEL_CASE = auto()
    TYPED_STEP = auto()
    TYPED_CALL = auto()
    UNTYPED_STEP = auto()
    DECLINE = auto()
    RAISE = auto()
    SLEEP = auto()
    OVERDUE_SLEEP = auto()
    PUBLISH = auto()
    WAIT = auto()
    TIMED_WAIT = auto()
    MALFORMED_WAIT = auto()
    GATE = auto()
    SELECT = auto()
    SELECT_SCOPES = auto()
    SELECT_NATIVE = auto()
    SELECT_NO_CANCEL = auto()
    SELECT_HELPERS = auto()
    SELECT_GROUP = auto()
    COLLECT = auto()
    DEPOSIT = auto()
    DEPOSIT_CANCEL = auto()
    DEPOSIT_RACE = auto()
    COUNT = auto()
    DEADLINE = auto()
    WATCH = auto()
    SCOPE = auto()
    TYPED_SCOPE = auto()
    TIMEOUT = auto()
    LOOP = auto()
    REPEAT = auto()
    GATHER = auto()
    TASK_GROUP = auto()
    FAN_OUT = auto()
    AS_COMPLETED = auto()
    RACE = auto()
    RACE_TIMER = auto()
    RACE_NATIVE = auto()
    CATCH = auto()
    FINALLY = auto()
    CANCEL_SCOPE = auto()
    CANCEL_STEP = auto()
    LISTEN = auto()
    LISTEN_LOCK = auto()
    LISTEN_QUEUE = auto()
    LISTEN_CANCEL = auto()
    LISTEN_FAILURE = auto()
    LISTEN_BUG = auto()
    FLAG = auto()
    TALLY = auto()
    GUARD = auto()
    STALL = auto()
    STALL_CONSUMER = auto()
    BUSY_CONSUMER = auto()
    SPAWN = auto()
    OUTER_FLAG = auto()
    OUTER_TOTAL = auto()
    PREFETCH = auto()
    PREFETCH_FLAG = auto()
    PREFETCH_LOSER = auto()
    PREFETCH_CALLBACK = auto()
    PREFETCH_GROUP = auto()
    PREFETCH_NOTHING = auto()
    PREFETCH_BATCH = auto()
    BATCH = auto()
    STORE = auto()
    QUEUE = auto()
    BACKLOG = auto()


CHARGES = (Form.STEP, Form.CALL, Form.CLOSURE, Form.DEFAULT_PARAMETER, Form.CAMEL_CASE)
QUOTES = (Form.TYPED_STEP, Form.TYPED_CALL, Form.UNTYPED_STEP)
SELECTS = tuple(form for form in Form if form.startswith("select"))
COLLECTORS = (Form.COLLECT, Form.DEPOSIT, Form.DEPOSIT_CANCEL, Form.DEPOSIT_RACE)
"""Scopes that lose a race or are cancelled, after they have stored signals outside, directly or through a method."""
STOPPED_CONSUMERS = (Form.STALL_CONSUMER, Form.BUSY_CONSUMER)
"""Consumers that are stopped in an item. A stalled one is in a scope, and blocks with a signal that a listener outside
has queued. A busy one begins with an item of its own, and so never waits for its queue."""
LAST_LISTENERS = (Form.FLAG, Form.TALLY, Form.GUARD, Form.STALL, *STOPPED_CONSUMERS)
"""Listeners without steps, at the end of the body. The code reads a flag before its last sleep. After it, the code
asks if a tally is empty. A guard declines signals during that sleep, and a stall blocks for ever after its first."""
PREFETCHES = tuple(form for form in Form if form.startswith("prefetch"))
"""Helpers whose results the main code never reads."""
HOLDERS = (*PREFETCHES, Form.BATCH, Form.STORE, Form.QUEUE, Form.BACKLOG)
"""Background code that begins with the body, and can hold signals without an effect at its end. A batch reports only
full groups of signals. The main code reports a stored signal, or the first of a queue, once. Of a backlog, it takes
at most two entries, and reports only their number."""
LISTENERS = tuple(form for form in Form if form.startswith("listen"))
CONCURRENT_FORMS = (Form.FAN_OUT, Form.AS_COMPLETED, Form.GATHER, Form.TASK_GROUP)
REPEATED = (Form.LOOP, Form.REPEAT, Form.FAN_OUT, Form.AS_COMPLETED)
OWN_SIGNALS = {
    Form.GATE: "go",
    Form.MALFORMED_WAIT: "dated",
    **dict.fromkeys(COLLECTORS, "item"),
    Form.COUNT: "vote",
    Form.DEADLINE: "bid",
    **dict.fromkeys(HOLDERS, "spare"),
    **dict.fromkeys((Form.PREFETCH_BATCH, Form.BATCH, Form.QUEUE, Form.BACKLOG), "part"),
}

Block = tuple["Statement", ...]


@dataclass(frozen=True)
class Statement:
    form: Form
    id: int
    blocks: tuple[Block, ...] = ()
    # The remaining fields are those of a step.
    is_compensated: bool = False
    is_keyed: bool = False
    ignores_result: bool = False
    # Only edits set these. `is_revised` adds a field to a step's input, or changes a published text.
    is_revised: bool = False
    is_renamed: bool = False
    declares_rename: bool = False
    late: str | None = None

    @property
    def first_name(self) -> str:
        return f"sendEmail{self.id}" if self.form is Form.CAMEL_CASE else f"{self.form}{self.id}"

    @property
    def name(self) -> str:
        return f"renamed{self.id}" if self.is_renamed else self.first_name

    @property
    def signals(self) -> tuple[str, ...]:
        """The signals that the statement itself waits for."""
        if self.form in SELECTS:
            return ("left", "right")
        if self.form in LISTENERS:
            return ("note",)
        if self.form in (Form.WAIT, Form.TIMED_WAIT):
            return ("left" if self.id % 2 else "right",)
        if self.form in LAST_LISTENERS:
            return ("stop",)
        return (OWN_SIGNALS[self.form],) if self.form in OWN_SIGNALS else ()


@dataclass(frozen=True)
class Program:
    body: Block
    runs: int = 1
    """All but the last end with `continue_as_new`."""
    generates_id: bool = False
    """The input has a field whose default is a random id."""
    is_described: bool = False
    retired: tuple[str, ...] = ()

    def statements(self) -> Iterator[Statement]:
        return walk(self.body)

    def find(self, id: int) -> Statement:
        return next(it for it in self.statements() if it.id == id)

    def rewrite(self, id: int, replacement: Block) -> Program:
        """Replaces one statement with any number of others."""

        def visit(block: Block) -> Block:
            inner = (replace(it, blocks=tuple(map(visit, it.blocks))) for it in block)
            return tuple(new for old in inner for new in (replacement if old.id == id else (old,)))

        return replace(self, body=visit(self.body))


def walk(block: Block) -> Iterator[Statement]:
    for statement in block:
        yield statement
        for inner in statement.blocks:
            yield from walk(inner)


def charge(value: int) -> int:
    """The result of a step. The preludes and the mocks have the same formula."""
    return (value * 31 + 7) % 9973
