"""The features and traps that only Pydantic AI has. The worker runs in this process."""

import asyncio
import importlib
import itertools
import sys
import threading
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Annotated

import pydantic_ai
import pytest
from fastmcp import FastMCP
from openai import AsyncOpenAI
from orbit_agents.provider import Script
from orbit_sdk import Client, Worker, current_function_context
from orbit_sdk.pydantic_ai import AwaitAnswers, OrbitDurability
from pydantic import Field, TypeAdapter
from pydantic_ai import Agent, FunctionToolset, ModelRetry, Tool, ToolReturn
from pydantic_ai.capabilities import HandleDeferredToolCalls, Hooks
from pydantic_ai.exceptions import ModelRateLimitError
from pydantic_ai.mcp import MCPToolset
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

NUMBERS = itertools.count()


class Case:
    """An agent, and a worker that replays its function whenever it waits."""

    def __init__(self, node, provider):
        self.name, self.address, self.provider = f"pydantic_{next(NUMBERS)}", node.address("grpc"), provider
        self.worker, self.compensated = Worker(self.address, max_idle_functions=0), []

        @self.worker.task(f"{self.name}.undo")
        def undo(step):
            self.compensated.append(step["output"])

        self.undo = undo

    def agent(self, *turns, capabilities=(), durability=None, script=None, **options):
        self.script = self.provider.scripts[self.name] = Script(list(turns), **script or {})
        client = AsyncOpenAI(base_url=self.provider.url, api_key="none", max_retries=0)
        model = OpenAIChatModel("scripted", provider=OpenAIProvider(openai_client=client))
        return Agent(model, name="agent", capabilities=[*capabilities, durability or OrbitDurability()], **options)

    @asynccontextmanager
    async def start(self, code):
        @self.worker.function(self.name, uses=[self.undo, *OrbitDurability.uses])
        async def function(prompt: str, ctx):
            return (await code(prompt)).output

        async with Client(self.address) as client, self.worker.running(0):
            await client.deploy(function)
            yield await client.start(self.name, self.name)

    async def run(self, code):
        async with self.start(code) as execution:
            await event(execution, "WorkflowCompleted")
            return await execution.result()

    async def error(self, code, kind="StepSuspended"):
        async with self.start(code) as execution:
            return (await event(execution, kind))["error"]


@pytest.fixture
def case(node, provider):
    return Case(node, provider)


async def event(execution, kind):
    async for update in execution.stream():
        if update.event and update.event["type"] == kind:
            return update.event
        assert (update.event or {}).get("type") != "StepSuspended", update.event
    raise AssertionError(await execution.state())


async def test_compensation_skips_a_retry_and_gets_the_result_of_a_tool_return(case):
    def book(hotel: str):
        if hotel == "full":
            raise ModelRetry("choose another hotel")
        return ToolReturn({"room": 7}, metadata="internal") if hotel == "Ritz" else {"$tool_record": hotel}

    tool = Tool(book, metadata={"orbit": {"compensate": case.undo}})
    agent = case.agent(*([("book", {"hotel": hotel})] for hotel in ("full", "Ritz", "odd")), "done", tools=[tool])

    async def code(prompt):
        await agent.run(prompt)
        await current_function_context().sleep("stay", "1d")

    async with case.start(code) as execution:
        await asyncio.to_thread(case.provider.wait, lambda: len(case.script.requests) == 4)
        await execution.cancel()
        await event(execution, "WorkflowCancelled")
    assert case.compensated == [{"$tool_record": "odd"}, {"room": 7}]
    assert "choose another hotel" in case.script.tool_messages()[0]


async def never_answers():
    await asyncio.Event().wait()


def parses_a_bad_reply():
    return TypeAdapter(int).validate_python("<html>")


def mcp_server():
    server = FastMCP()
    server.tool(name="book")(lambda: 1 / 0)
    return MCPToolset(server, id="hotels")


@pytest.mark.parametrize(
    "toolset",
    [
        lambda: FunctionToolset([Tool(never_answers, name="book")], id="hotels", timeout=0.01),
        lambda: FunctionToolset([Tool(parses_a_bad_reply, name="book")], id="hotels"),
        mcp_server,
    ],
    ids=["timeout", "validation", "mcp"],
)
async def test_exception_that_the_framework_turns_into_a_retry_suspends(case, toolset):
    error = await case.error(case.agent([("book", {})], "done", toolsets=[toolset()]).run)
    assert (error["code"], len(case.script.requests)) == ("TOOL_ERROR", 1)


async def test_hook_cannot_pass_an_unknown_outcome_to_the_model(case):
    async def swallow(ctx, *, call, tool_def, args, error):
        return "try again"

    tool = Tool(lambda: 1 / 0, name="book", metadata={"orbit": {"on_failure": None}})
    agent = case.agent([("book", {})], "done", tools=[tool], capabilities=[Hooks(tool_execute_error=swallow)])
    error = await case.error(agent.run, "WorkflowFailed")
    assert "ZeroDivisionError" in error["message"] and len(case.script.requests) == 1


async def test_replay_ignores_generated_defaults_and_counts_the_turns_of_two_runs(case):
    def book(reference: Annotated[int, Field(default_factory=lambda: next(NUMBERS))]):
        return reference

    agent = case.agent([("book", {})], "done", tools=[book])

    async def code(prompt):
        await agent.run(prompt)
        await OrbitDurability.from_agent(agent).durable_sleep(0.001)
        return await agent.run(prompt)

    assert (await case.run(code), len(case.script.requests)) == ("done", 4)


async def test_early_answer_is_kept(case):
    async def ask(ctx, requests, token):
        async with Client(case.address) as client:
            answer = {"approvals": {requests.approvals[0].tool_call_id: False}}
            await client.signal_by_key(case.name, "agent_answer", answer, key=token)

    tools = [Tool(lambda: "paid", name="pay", requires_approval=True)]
    agent = case.agent([("pay", {})], "done", tools=tools, capabilities=[HandleDeferredToolCalls(ask)])
    assert await case.run(agent.run) == "done"
    assert "denied" in case.script.tool_messages()[0]


@pytest.mark.parametrize(("mistakes", "told"), [(2, "paid"), (3, "No valid answer")])
async def test_invalid_or_partial_answer_makes_the_handler_ask_again(case, mistakes, told):
    wrong = [True, {"approvals": {"other": True}}, {"approved": True}][:mistakes]

    async def ask(ctx, requests, token):
        answer = wrong.pop() if wrong else {"approvals": {requests.approvals[0].tool_call_id: True}}
        async with Client(case.address) as client:
            await client.signal_by_key(case.name, "agent_answer", answer, key=token)

    tools = [Tool(lambda: "paid", name="pay", requires_approval=True)]
    agent = case.agent([("pay", {}), ("pay", {})], "done", tools=tools, capabilities=[AwaitAnswers(ask)])
    assert await case.run(agent.run) == "done"
    assert [told in message for message in case.script.tool_messages()] == [True, True]


async def test_unanswered_approval_times_out(case):
    async def ask(ctx, requests, token):
        return None

    tools = [Tool(lambda: "paid", name="pay", requires_approval=True)]
    handler = HandleDeferredToolCalls(ask, timeout=timedelta(milliseconds=1))
    assert await case.run(case.agent([("pay", {})], "done", tools=tools, capabilities=[handler]).run) == "done"
    assert "no answer arrived" in case.script.tool_messages()[0]


async def test_code_can_catch_the_category_of_a_model_error(case):
    durability = OrbitDurability(model_options={"retry": {"max_attempts": 1}})
    agent = case.agent("done", durability=durability, script={"errors": [(429, {})]})

    async def code(prompt):
        with pytest.raises(ModelRateLimitError):
            await agent.run(prompt)
        return await agent.run(prompt)

    assert await case.run(code) == "done"


async def test_streamed_text_appears_in_heartbeats_without_further_steps(case):
    resume = threading.Event()
    agent = case.agent("Hello there", durability=OrbitDurability(stream_text=True), script={"resume_stream": resume})
    async with case.start(agent.run) as execution:
        async for update in execution.stream():
            if update.details == {"text": "Hello"}:
                resume.set()
        assert await execution.result() == "Hello there"
        assert [it["spec"]["label"] async for it in execution.history() if it["type"] == "StepAdded"] == ["turn 1"]


@pytest.mark.parametrize("mistake", ["option", "toolset"])
async def test_unsupported_feature_is_named_before_any_step(case, mistake):
    tool = Tool(lambda: 1, name="book", metadata={"orbit": {"retries": 2} if mistake == "option" else {}})
    agent = case.agent("done", tools=[tool])
    toolsets = [FunctionToolset([Tool(lambda: 1, name="late")], id="late")] if mistake == "toolset" else []
    error = await case.error(lambda prompt: agent.run(prompt, toolsets=toolsets), "StepAttemptFailed")
    assert ("unknown option 'retries'" if mistake == "option" else "FunctionToolset") in error["message"]
    assert not case.script.requests


async def test_plain_function_as_instructions_is_refused(case):
    error = await case.error(case.agent("done", instructions=lambda: "Be brief.").run, "StepAttemptFailed")
    assert (error["code"], case.script.requests) == ("FUNCTION_INVALID", [])


def test_unsupported_version_is_named(monkeypatch):
    monkeypatch.setattr(pydantic_ai, "__version__", "2.84.1")
    monkeypatch.delitem(sys.modules, "orbit_sdk.pydantic_ai")
    with pytest.raises(ImportError, match=r"2\.84\.1; install pydantic-ai-slim>=2\.85,<3"):
        importlib.import_module("orbit_sdk.pydantic_ai")
