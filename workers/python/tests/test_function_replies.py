"""Functions that reply to signals."""

import asyncio
import re

import pytest
from function_support import event, result
from orbit_nodes.sandbox import orbit
from orbit_sdk import Blobs, Client, Done, FolderStore, Signal, SignalStart, SignalUnanswered, testing
from trip_functions import till

ASK, GO = Signal("ask", int, reply=int), Signal("go")


async def test_each_sender_gets_its_reply_across_iterations_and_runs(app):
    async def code(_, ctx):
        async def turn(count):
            pair = await asyncio.gather(*(ctx.receive_signal("a" * 64, ASK) for _ in range(2)))
            await pair[1].reply(pair[1].payload * 2)
            await ctx.scope("inner", lambda: pair[0].reply(pair[0].payload * 2))
            return Done(None) if count else 1

        await ctx.repeat("turns", 0, turn)
        ctx.continue_as_new({})

    async with app.serve(code, ASK):
        execution = app.client.execution(app.name)
        calls = (execution.signal_and_wait(ASK, n, start=SignalStart(app.name)) for n in range(8))
        assert await asyncio.gather(*calls) == list(range(0, 16, 2))
        await execution.cancel()


async def test_replies_survive_a_rename_and_reruns(app, function_node):
    def release(name, **options):
        async def code(_, ctx):
            for _ in range(2):
                message = await ctx.receive_signal(name, ASK, **options)
                if message.payload == 2:
                    await ctx.wait_for_signal("go", GO)
                await message.reply(-message.payload)

        return code

    async with app.serve(release("old"), ASK, GO):
        execution = await app.start()
        assert await execution.signal_and_wait(ASK, 1) == -1
        second = asyncio.create_task(execution.signal_and_wait(ASK, 2))
        await event(execution, "StepAdded", "main.go@1")
    async with app.serve(release("new", was="old"), ASK, GO):
        await execution.signal("go")
        await result(execution)
        assert await second == -2
        for id, step in ((f"{app.name}-kept", "main.old_reply@2"), (app.name, "main.old@2")):
            rerun = orbit("rerun", execution.id, "--from", step, id=id, address=f"http://{function_node.http_address}")
            assert rerun.returncode == 0, rerun.stderr
        await result(app.client.execution(f"{app.name}-kept"))
        assert await app.client.execution(app.name).signal_and_wait(ASK, 3) == -3


async def test_a_scope_that_ends_leaves_its_signal_unanswered(app):
    async def code(_, ctx):
        async def ignore():
            await ctx.receive_signal("ask", ASK)

        await ctx.scope("inner", ignore)
        await ctx.sleep("rest", "1d")

    async with app.serve(code, ASK):
        with pytest.raises(SignalUnanswered, match="main.inner@1 ended"):
            await (await app.start()).signal_and_wait(ASK, 1)


@pytest.mark.parametrize(
    ("misuse", "message"),
    [
        (lambda ctx: ctx.race("first", ctx.receive_signal("ask", ASK)), "no reply can follow a race"),
        (lambda ctx: ctx.scope("inner", lambda: ctx.receive_signal("ask", ASK)), "is not JSON.*ReceivedSignal"),
        (lambda ctx: ctx.receive_signal("ask", Signal("paid", keyed=True)), "a keyed signal has no reply"),
    ],
)
async def test_a_signal_that_could_get_no_reply_suspends(app, misuse, message):
    async def code(_, ctx):
        await misuse(ctx)

    async with app.serve(code, ASK):
        execution = await app.start()
        await execution.signal("ask", 1)
        assert re.search(message, (await event(execution, "StepSuspended"))["error"]["message"])


async def test_a_reply_passes_through_the_blob_store(app, tmp_path):
    async def code(_, ctx):
        message = await ctx.receive_signal("go", GO)
        await message.reply(message.payload)

    async with app.serve(code, GO), Client(app.address, blobs=Blobs(FolderStore(tmp_path))) as client:
        assert await (await client.start(app.name)).signal_and_wait(GO, {"file": b"\xff"}) == {"file": b"\xff"}


def test_a_case_runs_and_replays_replies():
    signals = [{"at": "1s", "name": "add", "payload": 5}]
    testing.run_case(till, {"signals": signals, "expect": {"status": "completed", "output": 5}})
