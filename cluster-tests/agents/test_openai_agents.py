"""The mistakes that only the OpenAI Agents SDK allows. The worker runs in this process."""

import agents
import pytest
from openai import AsyncOpenAI
from openai.types.responses import Response
from orbit_agents.provider import Script
from orbit_sdk import Client, Worker
from orbit_sdk.openai_agents import OrbitModel, function_tool


def book() -> str:
    raise agents.ModelBehaviorError("a sub-agent has failed after the booking")


async def run_streamed(agent, prompt):
    async for _ in agents.Runner.run_streamed(agent, prompt).stream_events():
        pass


@pytest.mark.parametrize(
    ("name", "tool", "run", "message", "requests"),
    [
        ("plain_tool", agents.function_tool(book), agents.Runner.run, "the tool book would run outside a step", 0),
        ("streaming", function_tool(book), run_streamed, "cannot use Runner.run_streamed", 0),
        ("sub_agent", function_tool(book), agents.Runner.run, "a sub-agent has failed", 1),
    ],
)
async def test_error_is_named_and_never_reaches_the_model(node, provider, name, tool, run, message, requests):
    script = provider.scripts[name] = Script([[("book", {})], "done"])
    model = agents.OpenAIChatCompletionsModel("scripted", AsyncOpenAI(base_url=provider.url, api_key="none"))
    agent, worker = agents.Agent("travel", model=OrbitModel(model), tools=[tool]), Worker(node.address("grpc"))

    @worker.function(name)
    async def function(prompt: str, ctx):
        await run(agent, prompt)

    async with Client(node.address("grpc")) as client, worker.running(0):
        await client.deploy(function)
        async for update in (await client.start(name, name)).stream():
            if error := (update.event or {}).get("error"):
                break
    assert message in error["message"] and len(script.requests) == requests


async def test_response_is_read_as_leniently_as_the_client_reads_it(node):
    """Compatible servers omit required fields, such as `status` and `annotations`."""
    message = {"type": "message", "id": "1", "role": "assistant", "content": [{"type": "output_text", "text": "done"}]}

    class LenientModel(agents.OpenAIResponsesModel):
        async def get_response(self, *arguments, **keywords):
            return agents.ModelResponse(Response.construct(output=[message]).output, agents.Usage(), None)

    agent = agents.Agent("travel", model=OrbitModel(LenientModel("scripted", AsyncOpenAI(api_key="none"))))
    worker = Worker(node.address("grpc"))

    @worker.function("lenient")
    async def function(prompt: str, ctx):
        return (await agents.Runner.run(agent, prompt)).final_output

    async with Client(node.address("grpc")) as client, worker.running(0):
        await client.deploy(function)
        execution = await client.start("lenient", "Rome")
        async for update in execution.stream():
            assert "error" not in (update.event or {})
        assert await execution.result() == "done"


@pytest.mark.parametrize("option", [{"timeout": 1}, {"failure_error_function": None}, {"orbit": {"retries": 2}}])
def test_unsupported_option_is_refused_at_the_definition(option):
    with pytest.raises(TypeError, match="cannot have|unknown option"):
        function_tool(**option)(book)


def test_model_name_is_refused():
    with pytest.raises(TypeError, match="takes a Model"):
        OrbitModel("gpt")
