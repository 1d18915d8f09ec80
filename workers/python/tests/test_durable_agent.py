"""The Pydantic AI example."""

import json
import runpy
from pathlib import Path

import pytest
from function_support import event, result
from pydantic_ai import ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import FunctionModel


@pytest.fixture(scope="module")
def example():
    return runpy.run_path(str(Path(__file__).parents[1] / "examples/durable_agent.py"))


async def test_agent_continues_on_another_worker_after_its_approval(app, function_node, example, capsys):
    await app.client.deploy(example["support"])
    async with function_node.worker(example["worker"]).running():
        execution = await app.client.start("support", "Refund my order")
        await event(execution, "StepAdded", "main.review@1")
        await event(execution, "StepSucceeded", "main.status@1")
    assert "refunding" not in capsys.readouterr().out
    await execution.signal("approval", True)
    async with function_node.worker(example["worker"]).running():
        assert json.loads(await result(execution)) == {"order_status": "order a was lost", "refund": "refunded"}
    assert capsys.readouterr().out.count("refunding") == 1
    dispatched = [it["step"] async for it in execution.history() if it["type"] == "StepDispatched"]
    assert [key for key in dispatched if ".@" not in key] == [
        "main.model@1",
        "main.status@1",
        "main.refund@1",
        "main.model@2",
    ]


async def history_bytes(app, turns):
    execution = await app.start(turns)
    await result(execution)
    return sum([len(json.dumps(it)) async for it in execution.history()])


async def test_history_of_a_growing_transcript_is_linear(app, example):
    async def code(turns: int, ctx):
        async def reply(messages, _):
            call = [ToolCallPart("order_status", {"order": "a"})] if len(messages) < 2 * turns else []
            return ModelResponse([TextPart(f"{len(messages):08}" * 1000), *call])

        model = example["DurableModel"](FunctionModel(reply), ctx)
        await example["agent"].run("Where is it?", model=model, deps=ctx)

    async with app.serve(code):
        for turns in (10, 30):
            assert 8000 * turns < await history_bytes(app, turns) < 13_000 * turns


async def test_transcript_as_the_input_of_a_step_is_not_stored(app):
    async def code(turns: int, ctx):
        transcript = []
        for _ in range(turns):
            transcript.append(await ctx.step("model", lambda messages: f"{len(messages):08}" * 1000, transcript))

    async with app.serve(code):
        assert await history_bytes(app, 50) < 10_000 * 50
