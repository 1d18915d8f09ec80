"""The size of an agent's history. The adapters are tested in cluster-tests/agents."""

import json

from function_support import result


async def history_bytes(app, turns):
    execution = await app.start(turns)
    await result(execution)
    return sum([len(json.dumps(it)) async for it in execution.history()])


async def test_transcript_as_the_input_of_a_step_is_not_stored(app):
    async def code(turns: int, ctx):
        transcript = []
        for _ in range(turns):
            transcript.append(await ctx.step("model", lambda messages: f"{len(messages):08}" * 1000, transcript))

    async with app.serve(code):
        assert await history_bytes(app, 50) < 10_000 * 50
