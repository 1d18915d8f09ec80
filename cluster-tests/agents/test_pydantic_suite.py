"""Pydantic AI's own suite for durable engines, against a node."""

import asyncio
import itertools
import json

import pytest
from orbit_nodes.sandbox import orbit
from orbit_sdk import Client, Worker
from orbit_sdk.pydantic_ai import OrbitDurability
from pydantic_ai import Agent, ModelResponse, TextPart, Tool, ToolCallPart
from pydantic_ai.capabilities import AbstractCapability, durable_operation
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun
from pydantic_ai.models.function import FunctionModel

NUMBERS = itertools.count()


class Engine:
    """Recovers a run by a rerun on a new worker, which replays the steps that the rerun keeps."""

    name = "Orbit"

    def __init__(self, node, client):
        self._node, self._client = node, client
        self._workflow = f"suite_{next(NUMBERS)}"

    def durability(self):
        return OrbitDurability()

    async def run(self, agent, prompt):
        async def code(prompt: str, ctx) -> str:
            output = (await agent.run(prompt)).output
            await ctx.step("end", lambda: None)
            return output

        self._code = code
        await self._client.deploy(Worker().function(self._workflow, uses=OrbitDurability.uses)(code))
        return await self._finish(await self._client.start(self._workflow, prompt))

    async def recover(self, run, *, after=None):
        step = "main.end@1" if after is None else run.units[after]
        address = f"http://{self._node.address()}"
        id = f"rerun-{next(NUMBERS)}"
        rerun = await asyncio.to_thread(orbit, "rerun", run.id, "--from", step, "--id", id, address=address)
        assert rerun.returncode == 0, rerun.stderr
        return await self._finish(self._client.execution(id))

    async def _finish(self, execution):
        worker = Worker(self._node.address("grpc"))
        worker.function(self._workflow, uses=OrbitDurability.uses)(self._code)
        async with worker.running():
            async for update in execution.stream():
                assert (update.event or {}).get("type") != "StepSuspended", json.dumps(update.event)
        units = {key: unit async for key, unit in execution.units("main.") if ".@" not in key and ".end@" not in key}
        order = [it["step"] async for it in execution.history() if it["type"] == "StepAdded" and it["step"] in units]
        failed = [key for key in order if units[key]["status"].lower() == "failed"]
        return EngineRun(execution.id, await execution.result(), [it for it in order if it not in failed], [], failed)


class Echo(AbstractCapability):
    """The step of the second call begins between the two steps of the first."""

    id = "echo"

    def __init__(self):
        self.results, self.second_has_begun = [], asyncio.Event()

    @durable_operation("echo")
    async def echo(self, label: str) -> str:
        if label == "first 1":
            await self.second_has_begun.wait()
        self.second_has_begun.set()
        return label

    async def after_tool_execute(self, ctx, *, call, tool_def, args, result):
        if call.tool_name == "second":
            await asyncio.sleep(0.05)  # In a function, this is a durable timer.
        for label in ["first 1", "first 2"] if call.tool_name == "first" else ["second"]:
            self.results.append((label, await self.echo(label)))
        return result


class TestOrbit(DurableEngineSuite):
    @pytest.fixture
    def anyio_backend(self):
        return "asyncio"

    @pytest.fixture
    async def engine(self, node, monkeypatch):
        monkeypatch.setenv("PYDANTIC_AI_REQUIRE_CONFORMANCE_EXTRAS", "1")
        async with Client(node.address("grpc")) as client:
            yield Engine(node, client)

    async def test_concurrent_units_keep_their_results(self, engine):
        """Replaces the suite's test, whose anyio timer reads the clock of the function's event loop."""

        async def respond(messages, _):
            calls = [ToolCallPart(name, {}) for name in ("first", "second")]
            return ModelResponse(calls if len(messages) == 1 else [TextPart("done")])

        echo, tools = Echo(), [Tool(lambda: None, name=name) for name in ("first", "second")]
        agent = Agent(FunctionModel(respond), name="echo", tools=tools, capabilities=[echo, engine.durability()])
        run = await engine.run(agent, "go")
        recovered = await engine.recover(run)
        assert (recovered.output, recovered.units) == ("done", run.units)
        assert len(echo.results) == 6 and all(label == result for label, result in echo.results)
