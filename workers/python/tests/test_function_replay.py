"""The replay rules, without a node."""

import asyncio
import gc
import json
import random
import socket
import time
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from uuid import uuid4

import anyio.to_thread
import pytest
from orbit_sdk import Signal, StepFailed, Task, Worker
from orbit_sdk._functions import resume
from orbit_sdk._gen import worker_pb2 as pb


class Run:
    """Records entries like a node, and resolves the steps that a test chooses."""

    def __init__(self, code, **options):
        self.steps, self.seq, self.output, self.replay = {}, 0, None, None
        self.activate(code, **options)

    def activate(self, code, **options):
        if self.replay:
            self.replay.close()
        function = Worker("127.0.0.1:1").function("test", **options)(code)
        journal = [step for _, step in sorted(self.steps.items())]
        self.replay = resume.begin(function, pb.Task(step_id="main.@1", idempotency_key="seed"), journal)
        self.advance()
        return self

    def is_in_open_scope(self, key):
        scope = key.rpartition(".")[0]
        return scope == "main" or (not self.steps[scope].seq and self.is_in_open_scope(scope))

    def open(self):
        steps = [key for key, step in self.steps.items() if not step.seq and json.loads(step.spec)["kind"] != "scope"]
        return [key for key in steps if self.is_in_open_scope(key)]

    def resolve(self, key, payload=b"null", error_code=None):
        if not self.steps[key].seq:
            self.seq += 1
            self.steps[key].MergeFrom(pb.FunctionStep(seq=self.seq, payload=payload, error_code=error_code))
            self.replay.receive(self.steps[key])
        return self

    def advance(self):
        self.replay.advance()
        while self.replay.outbox and not self.replay.failure:
            entry = self.replay.outbox.popleft()
            if entry.action == "add":
                assert entry.step not in self.steps
                self.steps[entry.step] = pb.FunctionStep(step=entry.step, spec=entry.spec)
            elif entry.step == "main":
                self.output = json.loads(entry.payload)
            else:
                self.resolve(entry.step, entry.payload, None if entry.action == "return" else "STEP_CANCELLED")
            self.replay.advance()
        return self


def echo(value):
    return value


async def random_program(ctx, seed, depth, trace):
    """Concurrent branches share a trace, so each input depends on the order of all earlier results."""
    source = random.Random(seed)
    kind = source.choice(["sequence", "gather", "first", "scope"]) if depth else "step"
    seeds = [source.random() for _ in range(source.randint(2, 3))]
    if kind == "step":
        with suppress(StepFailed):
            trace.append(await ctx.step(source.choice("ab"), echo, [trace, ctx.random("r").random()]))
    elif kind == "scope":
        trace.append(await ctx.scope("s", lambda: random_program(ctx, seeds[0], depth - 1, [])))
    elif kind == "sequence":
        for child in seeds:
            await random_program(ctx, child, depth - 1, trace)
    else:
        tasks = [asyncio.create_task(random_program(ctx, child, depth - 1, trace)) for child in seeds]
        if kind == "gather":
            await asyncio.gather(*tasks)
        else:
            for task in (await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED))[1]:
                trace.append(tasks.index(task))
                if source.random() < 0.5:
                    task.cancel()
    return trace


def outcome(seed, *, restarts):
    async def code(_, ctx):
        return await random_program(ctx, seed, 3, [])

    run, source = Run(code), random.Random(seed)
    while run.output is None:
        for key in source.sample(run.open(), min(len(run.open()), source.randint(1, 3))):
            run.resolve(key, str(run.seq).encode(), "FAILED" if source.random() < 0.2 else None)
        run.activate(code) if restarts else run.advance()
        assert run.replay.failure is None and not run.replay.unverified.effects, f"seed {seed}"
    run.replay.close()
    return run.output, run.steps


def test_replay_agrees_with_the_live_run():
    for seed in range(150):
        assert outcome(seed, restarts=True) == outcome(seed, restarts=False), f"seed {seed}"


async def released_program(_, ctx):
    tasks = {asyncio.create_task(ctx.step("quote", echo, {"number": n, "note": None})): n for n in range(4)}
    order = [tasks[task] for task in (await asyncio.wait(tasks))[0]]
    await ctx.scope("order", lambda: ctx.step("pay", echo, order))
    hold = asyncio.create_task(ctx.step("hold", lambda: order))
    await ctx.now()
    hold.cancel()
    with suppress(asyncio.CancelledError):
        await hold
    await ctx.step("hold", lambda: order)
    return order


def test_run_that_0_9_0_has_recorded_continues():
    run = Run(program())
    for fields in json.loads(Path(__file__).with_name("journal_0_9_0.json").read_text()):
        run.steps[fields["step"]] = pb.FunctionStep(**fields | {"spec": json.dumps(fields["spec"]).encode()})
    run.seq, recorded = len(run.steps), set(run.steps)
    run.activate(released_program).resolve("main.hold@2").advance()
    assert (run.output, set(run.steps), run.replay.unverified.effects) == ([2, 1, 0, 3], recorded, [])


async def never_awaited(ctx):
    ctx.step("lost", echo, 1)


async def opaque():
    return object()


async def foreign_wait(ctx):
    await asyncio.Event().wait()


@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (lambda ctx: asyncio.get_running_loop().call_later(1, print), "a timer"),
        (lambda ctx: asyncio.get_running_loop().time(), "a clock"),
        (lambda ctx: asyncio.to_thread(print), "a thread"),
        (lambda ctx: anyio.to_thread.run_sync(print), "uses a thread"),
        (lambda ctx: asyncio.start_server(print, "127.0.0.1", 0), "a socket"),
        (never_awaited, "is never awaited"),
        (foreign_wait, "not a step, at test_function_replay.py:"),
        (lambda ctx: asyncio.gather(ctx.now(key=1), ctx.now(key=1)), "is repeated"),
        (lambda ctx: ctx.step("a", echo, object()), "the input is not JSON"),
        (lambda ctx: ctx.scope("a", opaque), "the result of main.a@1 is not JSON"),
        (lambda ctx: ctx.scope("a", partial(echo, ctx.now())), "another scope"),
        (lambda ctx: ctx.step("", echo, 1), "a name must be"),
        (lambda ctx: ctx.step("a", echo), "takes an input"),
        (lambda ctx: ctx.step("a", echo, 1, retries=1), "unknown option 'retries'"),
        (lambda ctx: ctx.sleep("a", "soon"), "a duration"),
        (lambda ctx: ctx.call("a", Task("other"), 1), "not in the function's uses"),
        (lambda ctx: ctx.race("a"), "one or more"),
    ],
)
def test_misuse_cannot_be_caught(operation, message):
    async def code(_, ctx):
        with suppress(BaseException):
            await operation(ctx)
        await ctx.step("next", echo, 1)

    run = Run(code)
    run.replay.close()
    assert run.replay.failure.code == "FUNCTION_INVALID" and message in run.replay.failure.message
    assert not run.steps


def test_direct_clocks_random_numbers_and_sockets_are_refused_at_registration():
    async def clock(_, ctx):
        return datetime.now(UTC)

    async def identifier(_, ctx):
        return uuid4()

    async def number(_, ctx):
        return [random.random() for _ in range(2)]

    async def network(_, ctx):
        return socket.socket()

    async def in_step(_, ctx):
        return await ctx.step("clock", lambda: time.time()), await ctx.step("clock", time.time)

    for code in (clock, identifier, number, network):
        with pytest.raises(TypeError, match=rf"replay.py:{code.__code__.co_firstlineno + 1}: .* outside a step"):
            Run(code)
    assert Run(in_step).resolve("main.clock@1").advance().open() == ["main.clock@2"]


def program(*operations):
    async def code(_, ctx):
        return [await operation(ctx) for operation in operations]

    return code


def test_divergence_names_the_step_the_field_and_the_line():
    run = Run(program(lambda ctx: ctx.step("pay", echo, {"a": 1, "b": 2})))
    assert json.loads(run.steps["main.pay@1"].spec)["digest"] == "43258cff783fe7036d8a43033f830adf"
    assert not run.activate(program(lambda ctx: ctx.step("pay", echo, {"b": 2, "a": 1}, timeout=1))).replay.failure
    assert not run.activate(program(lambda ctx: ctx.step("pay", echo, 5, was="pay"))).replay.failure
    for field, changed in {
        "input": lambda ctx: ctx.step("pay", echo, 5),
        "kind": lambda ctx: ctx.sleep("pay", 1),
    }.items():
        message = run.activate(program(changed)).replay.failure.message
        assert (
            f"main.pay@1 at test_function_replay.py:{changed.__code__.co_firstlineno} differs in its {field}" in message
        )
    assert run.activate(program()).replay.failure.code == "FUNCTION_DIVERGED"


def test_late_scope_does_not_hide_a_renamed_step():
    def code(name):
        return program(lambda ctx: ctx.scope("new", lambda: ctx.step(name, echo, 1), late="run"), lambda ctx: ctx.now())

    run = Run(program(lambda ctx: ctx.now())).activate(code("pay")).activate(code("pay"))
    assert run.replay.dispatchable() == {"main.new@1.pay@1"} and not run.replay.failure
    assert run.activate(code("charge")).replay.failure.code == "FUNCTION_DIVERGED"


def test_late_step_in_a_late_scope_does_not_release_a_renamed_step():
    def code(body):
        return program(lambda ctx: ctx.scope("new", lambda: body(ctx), late="run"), lambda ctx: ctx.now())

    async def changed(ctx):
        await asyncio.gather(ctx.step("audit", echo, 2, late="run"), ctx.step("charge", echo, 1))

    run = Run(program(lambda ctx: ctx.now())).activate(code(lambda ctx: ctx.step("pay", echo, 1)))
    run.resolve("main.now@1").resolve("main.new@1.pay@1").activate(code(changed))
    assert run.open() == []
    assert run.replay.failure.code == "FUNCTION_DIVERGED"
    assert 'was="pay"' in run.replay.failure.message


@pytest.mark.parametrize(
    "changed",
    [
        lambda ctx: ctx.step("charge", echo, 1, late="run"),
        lambda ctx: ctx.call("charge", Task("bank"), 1, late="run"),
        lambda ctx: ctx.step("pay", echo, 1, key="a", late="run"),
        lambda ctx: ctx.scope("block", lambda: ctx.step("pay", echo, 1), late="run"),
    ],
)
def test_recorded_step_does_not_run_again_as_a_late_one(changed):
    run = Run(program(lambda ctx: ctx.step("pay", echo, 1), lambda ctx: ctx.now())).resolve("main.pay@1")
    run.activate(program(changed), uses=[Task("bank")])
    assert run.open() == []
    assert "main.pay@1" in run.replay.failure.message


@pytest.mark.parametrize(
    "late",
    [
        lambda name, ctx: ctx.step(name, echo, name, late="run"),
        lambda name, ctx: ctx.scope(name, lambda: ctx.step("inner", echo, name), late="run"),
        lambda name, ctx: ctx.race(name, ctx.step("inner", echo, name), late="run"),
    ],
)
@pytest.mark.parametrize("previous", ["", "now@1"])
def test_late_step_with_a_new_name_input_and_position_does_not_run_again(late, previous):
    before = [lambda ctx: ctx.now()] if previous else []
    run = Run(program(*before, partial(late, "pay"), lambda ctx: ctx.sleep("rest", 1)))
    if previous:
        run.resolve("main.now@1").advance()
    recorded = set(run.resolve("main.pay@1").steps)
    assert set(run.activate(program(partial(late, "charge"), *before)).steps) == recorded
    assert run.replay.failure.code == "FUNCTION_DIVERGED" and "main.pay@1" in run.replay.failure.message


@pytest.mark.parametrize(
    "old",
    [
        lambda ctx: ctx.step("pay", echo, 1),
        lambda ctx: ctx.call("pay", Task("bank"), 1, late="run"),
        lambda ctx: ctx.scope("pay", lambda: ctx.step("inner", echo, 1)),
    ],
)
def test_late_step_runs_before_steps_that_the_code_still_has(old):
    run = Run(program()).activate(program(old), uses=[Task("bank")]).resolve("main.pay@1")
    code = program(lambda ctx: ctx.scope("new", lambda: ctx.step("tip", echo, 2), late="run"), old)
    assert run.activate(code, uses=[Task("bank")]).resolve("main.new@1.tip@1", b"2").advance().output == [2, None]


@pytest.mark.parametrize("is_low", [bool, lambda risk: risk["is_low"]])
def test_late_step_does_not_start_if_the_replay_needs_its_value(is_low):
    async def code(_, ctx):
        while not is_low(await ctx.step("risk", echo, 0, late="run")):
            pass
        await ctx.now()

    run = Run(program(lambda ctx: ctx.now())).resolve("main.now@1").activate(code)
    assert not run.open() and "late steps return None" in run.replay.failure.message


@pytest.mark.parametrize("replaces", [False, True])
def test_late_step_that_depends_on_another_has_its_own_trial(replaces):
    async def code(_, ctx):
        if is_risky := await ctx.step("risk", echo, 0, late="run"):
            await ctx.step("charge", echo, 1, late="run")
        if not (is_risky and replaces):
            await ctx.step("pay", echo, 1)

    run = Run(program(lambda ctx: ctx.step("pay", echo, 1))).resolve("main.pay@1").activate(code)
    run.resolve("main.risk@1", b"true").advance()
    assert (bool(run.replay.failure), run.open()) == (replaces, [] if replaces else ["main.charge@1"])


def test_skip_applies_only_to_runs_that_have_passed_the_step():
    code = program(lambda ctx: ctx.step("new", echo, 1, late="skip"), lambda ctx: ctx.sleep("rest", 1))
    assert Run(code).replay.dispatchable() == {"main.new@1"}
    run = Run(program(lambda ctx: ctx.sleep("rest", 1))).activate(code)
    assert not run.replay.dispatchable()
    assert run.resolve("main.new@1").resolve("main.rest@1").activate(code).output == [None, None]


def test_run_inside_a_retired_scope_diverges_and_nothing_is_stopped():
    run = Run(program(lambda ctx: ctx.scope("old", ctx.now)))
    replay = run.activate(program(lambda ctx: ctx.now()), retired=["old"]).replay
    assert replay.failure.code == "FUNCTION_DIVERGED" and "main.old@1.now@1" in run.open()


def test_open_retired_step_is_cancelled():
    run = Run(program(lambda ctx: ctx.step("old", echo, 1)))
    assert run.activate(program(lambda ctx: ctx.now()), retired=["old"]).open() == ["main.now@1"]


@pytest.mark.parametrize(
    ("error_code", "options", "diverges"),
    [
        (None, {}, True),
        (None, {"late": "run"}, True),
        (None, {"was": "new"}, False),
        (None, {"correlation_key": 2}, False),
        ("TIMEOUT", {}, False),
    ],
)
def test_later_wait_for_the_signal_of_a_retired_wait(error_code, options, diverges):
    go, key = Signal("go", keyed=True), {"correlation_key": 1}
    old = program(lambda ctx: ctx.wait_for_signal("old", go, **key))
    new = program(lambda ctx: ctx.now(), lambda ctx: ctx.wait_for_signal("new", go, **key | options))
    run = Run(program()).activate(old, uses=[go]).resolve("main.old@1", error_code=error_code)
    run.activate(new, uses=[go], retired=["old"]).resolve("main.now@1").activate(new, uses=[go], retired=["old"])
    assert (bool(run.replay.failure), run.open()) == (diverges, [] if diverges else ["main.new@1"])


@pytest.mark.parametrize("goes_on", [False, True])
def test_timeout_does_not_hide_a_step_that_has_finished(goes_on):
    async def code(_, ctx):
        seat = None
        with suppress(TimeoutError):
            async with asyncio.timeout(60):
                seat = await ctx.step("hold", echo, 7)
                if goes_on:
                    await ctx.step("pay", echo, 1)
        return seat

    run = Run(code).resolve("main.asyncio_timer@1").resolve("main.hold@1", b"7").activate(code)
    assert (run.output, len(run.steps)) == (7, 2)


def test_log_is_silent_in_a_replay(caplog):
    async def code(_, ctx):
        ctx.log.warning("before")
        await ctx.now()
        ctx.log.warning("after")

    Run(code).resolve("main.now@1").activate(code)
    assert [record.message for record in caplog.records if record.name.endswith(".test")] == ["before", "after"]


def test_garbage_collection_formats_no_traceback(monkeypatch):
    formatted = []
    monkeypatch.setattr("traceback.format_exception", lambda error: formatted.append(type(error)))
    Run(program(lambda ctx: ctx.now()))
    gc.collect()
    assert GeneratorExit not in formatted
