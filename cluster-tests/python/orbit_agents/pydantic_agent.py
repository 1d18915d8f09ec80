"""The test agent in Pydantic AI."""

from typing import Any

from orbit_sdk import FunctionContext
from orbit_sdk.pydantic_ai import OrbitDurability
from pydantic_ai import Agent, DeferredToolRequests, RunContext, UsageLimits
from pydantic_ai.capabilities import HandleDeferredToolCalls
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

from orbit_agents.travel import cancel_booking, client, effect, instructions, serve, worker


async def ask(_: RunContext[Any], requests: DeferredToolRequests, token: str) -> None:
    effect("ask", {"token": token, "yes": {"approvals": {call.tool_call_id: True for call in requests.approvals}}})


agent: Agent[None, str] = Agent(
    OpenAIChatModel("scripted", provider=OpenAIProvider(openai_client=client)),
    name="travel",
    capabilities=[HandleDeferredToolCalls(ask), OrbitDurability(model_options={"retry": {"initial_delay": "1ms"}})],
)


@agent.tool_plain(name="lookUp")
def look_up(value: str) -> Any:
    return effect("lookUp", value)


@agent.tool_plain(metadata={"orbit": {"compensate": cancel_booking}})
def book(value: str) -> Any:
    return effect("book", value)


@agent.tool_plain(metadata={"orbit": {"harmless": True}})
def search(value: str) -> Any:
    return effect("search", value)


@agent.tool_plain(requires_approval=True)
def pay(value: str) -> Any:
    return effect("pay", value)


@worker.function("travel", uses=[cancel_booking, *OrbitDurability.uses])
async def travel(prompt: str, ctx: FunctionContext) -> str:
    result = await agent.run(prompt, instructions=instructions(), usage_limits=UsageLimits(request_limit=None))
    await ctx.step("finish", lambda: None)
    return result.output


if __name__ == "__main__":
    serve(agent.run)
