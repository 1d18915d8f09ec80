"""Code changes in and around finished blocks."""

import asyncio
import os
import subprocess
import sys
from contextlib import suppress
from functools import partial

import pytest
from function_support import CHARGE, REFUND, event, result
from orbit_nodes.sandbox import orbit
from orbit_sdk import Done, Failure, Signal, StepFailed
from orbit_sdk._functions.check import check

pytestmark = pytest.mark.usefixtures("no_retries")

GO, STOP = Signal("go"), Signal("stop")


async def nothing(*_):
    pass


async def scope(ctx, body):
    await ctx.scope("block", body)


async def fan_out(ctx, body):
    await asyncio.gather(*(ctx.scope("block", body if n == 1 else ctx.now, key=n) for n in range(4)))


async def loop(ctx, body):
    async def iteration(number):
        await (ctx.scope("inner", body) if number == 3 else ctx.now())
        return Done(None) if number == 11 else number + 1

    await ctx.repeat("block", 1, iteration)


async def failed(ctx, body):
    async def iteration(number):
        if number == 1:
            return 2
        await body()
        raise Failure("REFUSED")

    with suppress(StepFailed):
        await ctx.repeat("block", 1, iteration)


async def hang(ctx, body):
    await body()
    await ctx.sleep("rest", "1d")


async def loser(ctx, body):
    await ctx.race("block", ctx.scope("slow", partial(hang, ctx, body)), ctx.wait_for_signal("stop", STOP))


async def cancelled(ctx, body):
    task = asyncio.create_task(ctx.scope("block", partial(hang, ctx, body)))
    await ctx.wait_for_signal("stop", STOP)
    task.cancel()


BLOCKS = [scope, fan_out, loop, failed, loser, cancelled]
RESTS = {loser: "main.block@1.slow@1.rest@1", cancelled: "main.block@1.rest@1"}


def charge(cents, name="charge", **options):
    return lambda ctx: ctx.call(name, CHARGE, cents, **options)


def release(block, inside=nothing, *, before=nothing, after=nothing):
    async def code(_, ctx):
        await before(ctx)
        await block(ctx, partial(inside, ctx))
        await ctx.wait_for_signal("go", GO)
        await after(ctx)

    return code


async def start(app, block, wait="main.go@1"):
    """Leaves an execution that has charged 1 in the block, and waits without a worker."""
    async with app.serve(release(block, charge(1)), GO, STOP):
        app.execution = await app.start()
        if block in RESTS:
            await event(app.execution, "StepAdded", RESTS[block])
            await app.execution.signal("stop")
        await event(app.execution, "StepAdded", wait)


async def verdict(app, code, **options):
    function = app.worker().function(app.name, uses=[CHARGE, REFUND, GO, STOP], **options)(code)
    [found] = [it async for it in check(app.client, [function])]
    return found


async def suspension(app, code, **options):
    calls = list(app.bank.calls)
    await app.execution.signal("go")
    async with app.serve(code, GO, STOP, **options):
        error = (await event(app.execution, "StepSuspended"))["error"]
    assert (error["code"], app.bank.calls) == ("FUNCTION_DIVERGED", calls)
    return error["message"]


async def finish(app, code, **options):
    await app.execution.signal("go")
    async with app.serve(code, GO, STOP, **options):
        await result(app.execution)
    return app.bank.calls


async def redrive(app, code, **options):
    async with app.serve(code, GO, STOP, **options):
        await app.execution.redrive()
        await app.execution.result()
    return app.bank.calls


@pytest.mark.parametrize("block", BLOCKS)
@pytest.mark.parametrize(
    "move",
    [
        {"after": charge(1)},
        {"after": lambda ctx: ctx.scope("later", partial(charge(2, "bill"), ctx))},
        {"before": charge(2, "bill", late="run")},
    ],
)
async def test_step_that_leaves_a_finished_block_is_not_repeated(app, block, move):
    await start(app, block)
    found = await verdict(app, release(block, **move))
    message = await suspension(app, release(block, **move))
    assert found.status == "failed" and message in found.reason
    assert ".charge@1, which test_function_moves.py:" in message and "finished block main.block@" in message
    assert await redrive(app, release(block, charge(1))) == [1]


async def test_step_that_leaves_an_early_iteration_of_an_open_loop_is_not_repeated(app):
    async def open_loop(ctx, body):
        async def iteration(number):
            await (body() if number == 1 else ctx.now())
            return Done(await ctx.wait_for_signal("go", GO)) if number == 11 else number + 1

        await ctx.repeat("block", 1, iteration)

    await start(app, open_loop, "main.block@1#11.go@1")
    assert (await verdict(app, release(open_loop, charge(1)))).status == "passed"
    assert "main.block@1#1.charge@1" in await suspension(app, release(open_loop, before=charge(2, late="run")))


async def test_pending_step_that_moves_before_a_changed_one_suspends(app):
    async def moved(ctx):
        await charge(7, "fee")(ctx)
        await charge(2)(ctx)

    await start(app, scope)
    assert "main.block@1.fee@1" in await suspension(app, release(scope, moved))


async def extended(ctx):
    ctx.log.warning("a trial is silent")
    await charge(7, "fee", late="skip")(ctx)
    await charge(1)(ctx)


@pytest.mark.parametrize("block", BLOCKS)
@pytest.mark.parametrize("inside", [charge(1), charge(1, "bill", was="charge"), extended])
async def test_harmless_change_in_a_finished_block_continues(app, block, inside, caplog):
    await start(app, block)
    code = release(block, inside, before=charge(2, "tip", late="run"), after=charge(1))
    assert (await verdict(app, release(block, inside))).status == "passed"
    assert await finish(app, code) == [1, 2, 1]
    assert "a trial is silent" not in caplog.text


@pytest.mark.parametrize("block", BLOCKS)
async def test_rerun_keeps_a_finished_block(app, block, function_node):
    await start(app, block)
    await finish(app, code := release(block, charge(1), after=charge(2)))
    address = f"http://{function_node.http_address}"
    rerun = orbit("rerun", app.execution.id, "--from", "main.charge@1", id=app.name, address=address)
    assert rerun.returncode == 0, rerun.stderr
    app.execution = app.client.execution(app.name)
    assert "no longer requests" in await suspension(app, release(block, after=charge(1)))
    assert await redrive(app, code) == [1, 2, 2]


async def pending_last(ctx):
    await charge(1)(ctx)
    await charge(2, "bill")(ctx)


async def pending_first(ctx):
    await ctx.scope("new", partial(charge(2, "bill"), ctx))
    await charge(1)(ctx)


async def pending_beside(ctx):
    await asyncio.gather(ctx.wait_for_signal("approval", STOP), charge(1)(ctx))


@pytest.mark.parametrize(("block", "inside"), [(scope, pending_last), (fan_out, pending_first), (loop, pending_beside)])
async def test_pending_step_that_joins_a_finished_block_is_not_lost(app, block, inside):
    await start(app, block)
    found = await verdict(app, release(block, inside))
    message = await suspension(app, release(block, inside))
    assert found.status == "failed" and message in found.reason and "would never run" in message
    assert await redrive(app, release(block, charge(1), after=charge(2, "bill"))) == [1, 2]


async def needs_a_new_result(ctx):
    await charge(await charge(7, "fee")(ctx) + 1)(ctx)


async def test_block_that_raises_before_its_effect_is_a_divergence(app):
    await start(app, scope)
    code = release(scope, needs_a_new_result, after=charge(2, "bill"))
    assert (await verdict(app, code)).status == "failed"
    assert "even if its new steps return None" in await suspension(app, code)


async def test_step_of_a_retired_block_does_not_run_elsewhere(app):
    await start(app, scope)
    assert (await verdict(app, release(scope), retired=["charge"])).status == "unchecked"
    assert "not retired" in await suspension(app, release(nothing, after=charge(2)), retired=["block"])


async def test_scopes_that_change_outer_variables_continue(app):
    async def shared(ctx, body):
        seen = []

        async def note():
            seen.append(await ctx.step("note", len, seen))

        for _ in range(3):
            await ctx.scope("first", note)
        await ctx.scope("second", body if seen else nothing)

    await start(app, shared)
    assert await finish(app, release(shared, charge(1), after=charge(1))) == [1, 1]


@pytest.mark.parametrize("inside", [charge(2), lambda ctx: ctx.call("charge", REFUND, 1)])
async def test_call_that_a_block_has_swapped_is_not_repeated(app, inside):
    await start(app, scope)
    assert 'retire "charge"' in await suspension(app, release(scope, inside, after=charge(1, "bill")))
    repaired = release(scope, charge(2, "fee", late="skip"), after=charge(1, "bill"))
    assert await redrive(app, repaired, retired=["charge"]) == [1, 1]


@pytest.mark.parametrize("block", [scope, lambda _, body: body()])
async def test_call_that_was_has_replaced_is_not_repeated(app, block):
    await start(app, block)
    renamed = charge(2, "fee", was="charge")
    assert (await verdict(app, release(block, renamed))).status == "unchecked"
    assert "could repeat" in await suspension(app, release(block, renamed, after=charge(1, "bill")))
    assert await redrive(app, release(block, renamed, after=charge(3, "bill"))) == [1, 3]


async def test_retired_block_without_a_wait_allows_a_new_wait(app):
    await start(app, scope)
    await app.execution.signal("stop")
    code = release(nothing, after=lambda ctx: ctx.wait_for_signal("stop", STOP))
    assert await finish(app, code, retired=["block"]) == [1]


async def test_changed_input_alone_continues(app):
    await start(app, scope)
    assert await finish(app, release(scope, charge(2), before=charge(3, "tip", late="run"), after=charge(2))) == [
        1,
        3,
        2,
    ]


def iterations(body):
    """Runs `body(number, seen)(ctx)` for 1 to 3. `seen` is an outer variable with the numbers so far."""

    async def block(ctx, _):
        seen = []

        async def iteration(number):
            seen.append(number)
            await body(number, seen)(ctx)
            return Done(None) if number == 3 else number + 1

        await ctx.repeat("block", 1, iteration)

    return block


def keyed_scopes(body):
    async def block(ctx, _):
        for number in (1, 2, 3):
            await ctx.scope("block", partial(body(number, None), ctx), key=number)

    return block


@pytest.mark.parametrize("blocks", [iterations, keyed_scopes])
async def test_new_build_finds_a_move_out_of_an_older_block(app, blocks, monkeypatch):
    await start(app, original := blocks(lambda n, _: charge(n)))
    assert (await verdict(app, release(original))).status == "passed"
    monkeypatch.setenv("ORBIT_BUILD_ID", "next")
    moved = release(blocks(lambda n, _: charge(n) if n > 1 else nothing), after=charge(1))
    assert (await verdict(app, moved)).status == "failed"
    assert "no longer requests" in await suspension(app, moved)


async def test_doubt_about_an_older_block_outlasts_further_steps(app, monkeypatch):
    async def later(ctx):
        await ctx.wait_for_signal("stop", STOP)
        await charge(1, "bill")(ctx)

    await start(app, iterations(lambda n, _: charge(n)))
    monkeypatch.setenv("ORBIT_BUILD_ID", "next")
    swapped = release(iterations(lambda n, _: charge(n if n > 1 else 9)), after=later)
    await app.execution.signal("go")
    async with app.serve(swapped, GO, STOP):
        await event(app.execution, "StepAdded", "main.stop@1")
    await app.execution.signal("stop")
    assert "could repeat" in await suspension(app, swapped)


async def test_only_the_first_resumption_of_a_build_reads_all_iterations(app, monkeypatch):
    async def code(_, ctx):
        await loop(ctx, partial(charge(1), ctx))
        while True:
            await ctx.wait_for_signal("go", GO)

    async with app.serve(code, GO):
        execution = await app.start()
        await event(execution, "StepAdded", "main.go@1")
    seen = []
    for waits, build in enumerate(["", "next", "next"], start=1):
        monkeypatch.setenv("ORBIT_BUILD_ID", build)
        await execution.signal("go")
        async with app.serve(code, GO, worker=app.worker(on_replay=seen.append)):
            await event(execution, "StepAdded", f"main.go@{waits + 1}")
    assert [it.steps for it in seen] == [9, 26, 11]


def test_build_id_follows_the_code_but_not_its_location(tmp_path):
    def build(folder, imported="", beside=""):
        (root := tmp_path / folder / "lib").mkdir(parents=True)
        (root / "imported.py").write_text(imported)
        (root.parent / "beside.py").write_text(beside)
        main = "import lib.imported, orbit_sdk._functions.build_id as it; print(it.build_id([lambda: 0]))"
        (root.parent / "main.py").write_text(main)
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
        return subprocess.check_output([sys.executable, root.parent / "main.py"], env=environment)

    assert build("a") == (same := build("b"))
    assert same not in (build("c", imported="x = 1"), build("d", beside="x = 1"))


async def test_check_enters_blocks_without_steps(app):
    await start(app, block := iterations(lambda n, seen: charge(n) if n == 3 or len(seen) == 2 else nothing))
    assert (await verdict(app, release(block))).status == "passed"


@pytest.mark.parametrize("blocks", [iterations, keyed_scopes])
async def test_call_of_any_retired_block_is_refused(app, blocks):
    await start(app, blocks(lambda n, _: charge(n)))
    assert "not retired" in await suspension(app, release(nothing, after=charge(1, "bill")), retired=["block"])
    assert await redrive(app, release(nothing, after=charge(4, "tip")), retired=["block", "charge"]) == [1, 2, 3, 4]


async def test_target_of_a_single_retired_block_continues_with_another_input(app):
    await start(app, scope)
    assert await finish(app, release(nothing, after=charge(2, "tip")), retired=["block"]) == [1, 2]


async def test_changed_key_refuses_only_the_same_call(app):
    await start(app, iterations(lambda n, _: charge(n, key=1)))
    block = iterations(lambda n, _: charge(n, key=2))
    assert "another key" in await suspension(app, release(block, after=charge(3)))
    assert await redrive(app, release(block, after=charge(4))) == [1, 2, 3, 4]


@pytest.mark.parametrize(
    "body", [lambda n, seen: charge(seen[n - 1]), lambda n, seen: charge(n) if len(seen) == n else nothing]
)
async def test_unchanged_loop_with_an_outer_variable_continues(app, body):
    await start(app, iterations(body))
    assert await finish(app, release(iterations(body), after=charge(3))) == [1, 2, 3, 3]
