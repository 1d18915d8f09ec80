"""A signal of background code has had an effect, goes back to the buffer, or is listed: never none, and never two."""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

import pytest
from function_support import buffered_again, event, unhandled
from orbit_sdk import Done, Signal, StepFailed, api
from orbit_sdk._functions import step_log, unused_signals
from orbit_sdk._functions.signal_trial import SignalTrial
from test_function_listeners import CLOSE, on
from test_function_signals import A, B
from test_function_unhandled_signals import JOBS, job

BEAT = Signal("beat")
USES = A, B, BEAT, CLOSE


@dataclass
class Outcome:
    value: object = None
    returned: list = field(default_factory=list)
    listed: list = field(default_factory=list)


@pytest.fixture(params=["return", "continue", "scope"])
def play(app, either, request):
    """Runs a scenario with signals such as `b1`, in which `close` follows them or stands for a dot."""
    end = request.param

    async def play(scenario, signals):
        async def code(value, ctx):
            if ctx.run == 1:
                await ctx.wait_for_signal("open", CLOSE)
                value = await (ctx.scope("inner", partial(scenario, ctx)) if end == "scope" else scenario(ctx))
                if end == "continue":
                    ctx.continue_as_new(value)
            later = []
            with suppress(StepFailed):
                while end != "return":
                    later.append(await ctx.wait_for_signal("later", B, timeout="20ms"))
            return value, later

        await app.run_until("main.open@1", code, *USES)
        for word in [".", *signals.split(), *([] if "." in signals else ["."])]:
            await app.execution.signal(*{".": ("close", 0), "beat": ("beat",)}.get(word) or (word[0], int(word[1:])))
        value, later = await app.resume(code, *USES, worker=either)
        listed = await unhandled(app.execution)
        returned = await buffered_again(app.execution) if end == "return" else later
        effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
        items = [item.kind for ledger in effects.ledgers for item in ledger.open_items]
        assert items == ["dropped_signal"] * len(listed + (returned if end == "return" else []))
        return Outcome(value, returned, listed)

    return play


def close(ctx):
    return ctx.wait_for_signal("close", CLOSE)


async def race_with_close(ctx, *tasks):
    await asyncio.wait([*tasks, asyncio.create_task(close(ctx))], return_when=asyncio.FIRST_COMPLETED)


async def collect(ctx, take=job):
    batch = []
    while len(batch) < 3:
        batch.append(await take(ctx))
    return batch


async def loses(ctx, helper):
    await race_with_close(ctx, asyncio.create_task(helper))


async def is_unawaited(ctx, helper):
    asyncio.create_task(helper)
    await close(ctx)


async def is_cancelled(ctx, helper):
    task = asyncio.create_task(helper)
    await close(ctx)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def times_out(_, helper):
    with suppress(TimeoutError):
        await asyncio.wait_for(helper, 0.3)


def times_out_in_a_task(ctx, helper):
    return times_out(ctx, asyncio.create_task(helper))


@pytest.mark.parametrize(
    ("stop", "take"),
    [(it, "wait") for it in (loses, is_unawaited, is_cancelled, times_out, times_out_in_a_task)]
    + [(is_unawaited, it) for it in ("timeout", "race", "native race", "scope")]
    + [(times_out, "race"), (times_out_in_a_task, "race")],
)
async def test_partial_batch_is_listed(play, stop, take):
    async def scenario(ctx):
        await stop(ctx, collect(ctx, JOBS[take]))
        if stop in (times_out, times_out_in_a_task):
            await close(ctx)
        await ctx.step("report", abs, 0)

    assert await play(scenario, "b1 b2") == Outcome(listed=[1, 2])


@pytest.mark.parametrize("take", ["wait", "timeout", "race"])
async def test_partial_batch_of_an_earlier_round_is_listed(play, take):
    async def scenario(ctx):
        await is_cancelled(ctx, collect(ctx, JOBS[take]))
        await ctx.step("remind", abs, 0)
        return await asyncio.create_task(collect(ctx, JOBS[take]))

    assert await play(scenario, "b1 b2 . b3 b4 b5") == Outcome([3, 4, 5], listed=[1, 2])


@pytest.mark.parametrize(
    ("take", "signals"), [("wait", "b4 b4 b4 b4 b5"), ("timeout", "b1 b2 b3 b4 b5"), ("race", "b1 b2 b3 b4 b5")]
)
async def test_only_the_unflushed_batch_of_a_listener_is_listed(play, take, signals):
    async def scenario(ctx):
        async def listen():
            while True:
                await ctx.publish("batch", await ctx.step("flush", sum, await collect(ctx, JOBS[take])))
                flushed.set()

        flushed = asyncio.Event()
        asyncio.create_task(listen())
        await flushed.wait()
        await close(ctx)

    assert await play(scenario, signals) == Outcome(listed=[4, 5])


@pytest.mark.parametrize(
    ("signals", "count", "listed"),
    [("b1 b2 b3", 1, [2, 3]), ("b5 b5 b7", 1, [5, 7]), ("b5 b5 b5", 2, [5]), ("b1 b2", 2, [])],
)
async def test_entries_that_the_main_code_has_left_are_listed(play, signals, count, listed):
    async def scenario(ctx):
        items = []
        on(ctx, B, items.append)
        await close(ctx)
        for item in items[:count]:
            await ctx.step("work", abs, item)

    assert await play(scenario, signals) == Outcome(listed=listed)


async def test_all_signals_that_a_scope_has_collected_for_a_helper_are_listed(play):
    async def stamp(ctx):
        return await ctx.scope("batch", partial(collect, ctx)), await ctx.now()

    assert await play(lambda ctx: is_unawaited(ctx, stamp(ctx)), "b1 b2 b3") == Outcome(listed=[1, 2, 3])


async def fetch(ctx):
    return await job(ctx)


async def discard(ctx):
    await job(ctx)


async def with_a_callback(ctx, helper):
    asyncio.create_task(helper).add_done_callback(lambda task: task.cancelled() or ctx.log.info("%s", task.result()))
    await close(ctx)


async def in_a_task_group(ctx, helper):
    async with asyncio.TaskGroup() as group:
        task = group.create_task(helper)
        await close(ctx)
        task.cancel()


async def behind_a_shield(ctx, helper):
    asyncio.shield(helper)
    await close(ctx)


async def in_a_gather(ctx, helper):
    asyncio.gather(helper)
    await close(ctx)


async def before_a_losing_gather(ctx, helper):
    task = asyncio.create_task(helper)
    await ctx.now()
    await race_with_close(ctx, asyncio.gather(task, asyncio.Event().wait()))


@pytest.mark.parametrize(
    ("start", "helper"),
    [(it, helper) for it in (with_a_callback, in_a_task_group, in_a_gather) for helper in (job, fetch)]
    + [(it, fetch) for it in (is_cancelled, behind_a_shield, before_a_losing_gather)]
    + [(is_unawaited, discard)],
)
async def test_signal_that_the_main_code_has_not_read_goes_back(play, start, helper):
    assert await play(lambda ctx: start(ctx, helper(ctx)), "b1") == Outcome(returned=[1])


@pytest.mark.parametrize(
    ("wrap", "place"), [(asyncio.shield, "main code"), (asyncio.create_task, "scope"), (asyncio.gather, "scope")]
)
async def test_signal_that_the_code_reads_late_is_handled(play, wrap, place):
    async def scenario(ctx):
        async def read():
            await ctx.step("work", repr, await future)

        future = wrap(fetch(ctx))
        await close(ctx)
        await (ctx.scope("read", read) if place == "scope" else read())

    assert await play(scenario, "b1") == Outcome()


@dataclass
class State:
    amount: int = 0
    cancelled: int = 0

    def charge(self):
        return self.amount


READS = {
    "result": lambda ctx, state: asyncio.sleep(0, state.amount),
    "input": lambda ctx, state: ctx.step("charge", abs, state.amount),
    "closure": lambda ctx, state: ctx.step("charge", lambda: state.amount),
    "method": lambda ctx, state: ctx.step("charge", state.charge),
    "scope": lambda ctx, state: ctx.scope("pay", lambda: ctx.step("charge", abs, state.amount)),
}


@pytest.mark.parametrize("read", READS)
async def test_stored_signal_is_handled_only_if_the_code_reads_it(play, read):
    async def scenario(ctx):
        async def store():
            (state.amount,) = values = [await job(ctx)]
            return values

        state = State()
        asyncio.create_task(store())
        on(ctx, A, partial(setattr, state, "cancelled"))
        await close(ctx)
        return await READS[read](ctx, state)

    assert await play(scenario, "b7 a1") == Outcome(7, listed=[1])


async def test_signal_that_a_callback_has_stored_is_handled(play):
    async def scenario(ctx):
        seen = []
        asyncio.create_task(fetch(ctx)).add_done_callback(lambda task: task.cancelled() or seen.append(task.result()))
        await close(ctx)
        return seen

    assert await play(scenario, "b1") == Outcome([1])


async def test_one_of_two_helpers_that_do_the_same_keeps_its_signal(play):
    async def scenario(ctx):
        async def approve(signal):
            await ctx.wait_for_signal(signal.name, signal)
            state["is_approved"] = True

        state = {}
        for signal in (A, B):
            asyncio.create_task(approve(signal))
        await close(ctx)
        return state

    assert await play(scenario, "a1 b1") == Outcome({"is_approved": True})


async def test_flag_is_listed_although_it_has_woken_a_condition(play):
    async def scenario(ctx):
        async def listen(signal):
            state[signal.name] = await ctx.wait_for_signal(signal.name, signal)
            async with changed:
                changed.notify_all()

        state, changed = {}, asyncio.Condition()
        for signal in (A, CLOSE):
            asyncio.create_task(listen(signal))
        async with changed:
            await changed.wait_for(lambda: "close" in state)
        await ctx.step("work", abs, 0)

    assert await play(scenario, "a1") == Outcome(listed=[1])


@pytest.mark.parametrize("signals", ["a1 b2 .", "a1 . b2", "a1 b2 a3 . b4"])
async def test_pause_and_resume_are_handled(play, signals):
    async def scenario(ctx):
        running = asyncio.Event()
        running.set()
        on(ctx, A, lambda _: running.clear())
        on(ctx, B, lambda _: running.set())
        await close(ctx)
        await running.wait()
        await ctx.step("work", abs, 0)

    assert await play(scenario, signals) == Outcome()


async def test_heartbeats_are_handled(play):
    async def scenario(ctx):
        def count(_):
            nonlocal beats
            beats += 1

        beats = 0
        on(ctx, B, count)
        await close(ctx)
        if beats == 0:
            await ctx.step("alarm", abs, 0)

    assert await play(scenario, "b1 b2 b3 b4 b5 b6 b7") == Outcome()


WATCHDOGS = {
    "option": lambda ctx: ctx.wait_for_signal("beat", BEAT, timeout="1h"),
    "asyncio": lambda ctx: asyncio.wait_for(ctx.wait_for_signal("beat", BEAT), 3600),
    "race": lambda ctx: ctx.race("next", ctx.wait_for_signal("beat", BEAT), ctx.sleep("hour", "1h")),
    "none": lambda ctx: ctx.wait_for_signal("beat", BEAT),
}


@pytest.mark.parametrize("limit", WATCHDOGS)
async def test_signal_without_a_payload_is_handled_if_it_resets_a_timer(play, limit):
    async def watch(ctx):
        while True:
            await WATCHDOGS[limit](ctx)

    outcome = await play(lambda ctx: is_unawaited(ctx, watch(ctx)), "beat")
    assert len(outcome.listed) == (limit == "none")


@pytest.mark.parametrize(("publishes", "listed"), [(True, []), (False, [1, 2])])
async def test_listener_acknowledges_with_a_publish(play, publishes, listed):
    async def listen(ctx):
        while True:
            ctx.log.info("%s", await job(ctx))
            if publishes:
                await ctx.publish("seen", True)

    assert await play(lambda ctx: is_unawaited(ctx, listen(ctx)), "b1 b2") == Outcome(listed=listed)


async def test_without_a_trial_only_a_signal_that_is_stored_outside_is_handled(play, monkeypatch, caplog):
    async def scenario(ctx):
        items = []
        on(ctx, A, items.append)
        await is_unawaited(ctx, collect(ctx))

    monkeypatch.setattr(unused_signals, "MAX_TRIALS", 0)
    assert await play(scenario, "a1 b2 b3") == Outcome(listed=[2, 3])
    assert "no trial can tell whether the signal of main." in caplog.text


async def first_of_a_queue(ctx, work):
    items = []
    on(ctx, B, items.append)
    await close(ctx)
    first = items.pop(0)
    await work()
    return first


async def test_signals_without_a_payload_are_listed_if_the_code_counts_them(play):
    async def scenario(ctx):
        ticks = []
        on(ctx, BEAT, ticks.append)
        await close(ctx)
        for _ in ticks[:2]:
            await ctx.step("work", abs, 1)

    assert len((await play(scenario, "beat beat beat")).listed) == 1


async def test_stored_signals_are_listed_if_no_trial_reproduces_the_run(play):
    async def scenario(ctx):
        return await first_of_a_queue(ctx, ctx.now), time.monotonic_ns()

    assert (await play(scenario, "b1 b2")).listed == [1, 2]


@pytest.mark.parametrize(("is_drained", "continues"), [(False, False), (True, False), (False, True)])
async def test_run_beyond_the_limit_of_the_log_gets_its_trial(app, caplog, is_drained, continues):
    async def code(value, ctx):
        if ctx.run > 1:
            return value
        items = []
        on(ctx, B, items.append)
        await close(ctx)
        for _ in range(5):
            await ctx.step("scan", scan, 0)
        value = items if is_drained else items[:1]
        return ctx.continue_as_new(value) if continues else value

    def scan(_):
        runs.append(None)
        return "x" * 1_000_000

    runs = []
    await app.run_until("main.close@1", code, *USES)
    for name, value in ("b", 1), ("b", 2), ("close", 0):
        await app.execution.signal(name, value)
    assert await app.resume(code, *USES) == ([1, 2] if is_drained else [1])
    assert (await unhandled(app.execution), len(runs)) == ([] if is_drained else [2], 5)
    assert "ERROR" not in caplog.text


async def test_block_after_many_steps_gets_its_trial(app, either):
    async def code(_, ctx):
        await asyncio.gather(*(ctx.now() for _ in range(step_log.MAX_OUTER_STEPS + 1)))
        return await ctx.scope("batch", partial(first_of_a_queue, ctx, ctx.now))

    await app.run_until("main.batch@1.close@1", code, *USES)
    for name, value in ("b", 1), ("b", 2), ("close", 0):
        await app.execution.signal(name, value)
    assert await app.resume(code, *USES, worker=either) == 1
    assert await unhandled(app.execution) == [2]


@pytest.mark.parametrize("late", ["run", "skip"])
async def test_trial_passes_a_late_step_in_a_finished_block(app, late):
    def release(is_new):
        async def code(_, ctx):
            async def pay():
                if is_new:
                    await ctx.step("check", double, 1, late=late)
                paid.append(await ctx.step("pay", double, 2))

            paid = []
            await ctx.scope("pay", pay)
            return await first_of_a_queue(ctx, ctx.now), paid

        return code

    def double(value: int) -> int:
        return 2 * value

    await app.run_until("main.close@1", release(False), *USES)
    for name, value in ("b", 1), ("b", 2), ("close", 0):
        await app.execution.signal(name, value)
    assert await app.resume(release(True), *USES) == [1, [4]]
    assert await unhandled(app.execution) == [2]


async def test_signal_that_a_scope_stores_for_the_code_around_it_is_handled(play):
    async def scenario(ctx):
        async def fill():
            async def store():
                items.append(await job(ctx))

            await is_unawaited(ctx, store())

        items = []
        await ctx.scope("fill", fill)
        return items

    assert await play(scenario, "b1") == Outcome([1])


async def test_without_a_trial_a_helper_with_a_result_is_listed_although_it_sets_a_flag(play, monkeypatch):
    async def scenario(ctx):
        async def prefetch():
            try:
                return await job(ctx)
            finally:
                status["is_waiting"] = False

        status = {}
        await is_unawaited(ctx, prefetch())

    monkeypatch.setattr(unused_signals, "MAX_TRIALS", 0)
    assert await play(scenario, "b1") == Outcome(listed=[1])


async def in_a_repeat(ctx, work):
    async def turn(number):
        await work()
        return Done(None) if number else 1

    await ctx.repeat("turns", 0, turn)


async def in_a_cancelled_scope(ctx, work):
    async def body():
        await work()
        await work()
        is_done.set()
        await ctx.sleep("day", "1d")

    is_done = asyncio.Event()
    task = asyncio.create_task(ctx.scope("work", body))
    await is_done.wait()
    task.cancel()


@pytest.mark.parametrize("run", [in_a_repeat, in_a_cancelled_scope])
async def test_entries_that_blocks_have_left_are_listed_if_those_change_outer_state(play, run):
    async def scenario(ctx):
        async def work():
            results.append(await ctx.step("work", abs, items.pop(0)))

        items, results = [], []
        on(ctx, B, items.append)
        await close(ctx)
        await run(ctx, work)
        return results

    assert await play(scenario, "b1 b2 b3") == Outcome([1, 2], listed=[3])


@pytest.fixture
def trial_sizes(monkeypatch):
    def note(self, replay, steps, closed_blocks):
        sizes.append(len(steps) + len(closed_blocks))
        begin(self, replay, steps, closed_blocks)

    sizes, begin = [], SignalTrial.__init__
    monkeypatch.setattr(SignalTrial, "__init__", note)
    return sizes


async def test_signals_that_are_handled_need_no_trial(play, trial_sizes):
    async def scenario(ctx):
        both = asyncio.gather(fetch(ctx), ctx.wait_for_signal("a", A))
        await close(ctx)
        return await both

    assert (await play(scenario, "b1 a2"), trial_sizes) == (Outcome([1, 2]), [])


async def test_trial_of_an_iteration_omits_the_earlier_ones(app, either, trial_sizes):
    async def code(_, ctx):
        async def turn(number):
            await is_unawaited(ctx, collect(ctx))
            return Done(None) if number == 9 else number + 1

        await ctx.repeat("turns", 0, turn)

    await app.run_until("main.turns@1#1.close@1", code, *USES)
    for number in range(10):
        await app.execution.signal("b", number)
        await app.execution.signal("close", 0)
    await app.resume(code, *USES, worker=either)
    assert (await unhandled(app.execution), max(trial_sizes)) == (list(range(10)), 6)


@pytest.mark.parametrize("is_early", [False, True])
async def test_later_wait_gets_the_signal_of_a_loser_with_a_callback(app, either, is_early):
    async def code(_, ctx):
        tasks = {task := asyncio.create_task(fetch(ctx))}
        task.add_done_callback(tasks.discard)
        await race_with_close(ctx, task)
        await ctx.wait_for_signal("ready", A)
        return await ctx.wait_for_signal("job", B, timeout="5s")

    await app.run_until("main.close@1", code, *USES)
    for name in ["close", "b", "a"] if is_early else ["close", "a"]:
        await app.execution.signal(name, 7)
    async with app.serve(code, *USES, worker=either):
        if not is_early:
            await event(app.execution, "StepAdded", "main.job@2")
            await app.execution.signal("b", 7)
        assert await app.execution.result() == 7
