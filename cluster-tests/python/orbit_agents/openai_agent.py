"""The test agent in the OpenAI Agents SDK."""

from typing import Any

from agents import Agent, OpenAIChatCompletionsModel, Runner, set_tracing_disabled
from orbit_sdk import FunctionContext, Signal
from orbit_sdk.openai_agents import OrbitModel, function_tool

from orbit_agents.travel import cancel_booking, client, effect, instructions, serve, worker

set_tracing_disabled(True)
answer = Signal("agent_answer", bool, keyed=True)


@function_tool(name_override="lookUp")
def look_up(value: str) -> Any:
    return effect("lookUp", value)


@function_tool(orbit={"compensate": cancel_booking})
def book(value: str) -> Any:
    return effect("book", value)


@function_tool(orbit={"harmless": True})
async def search(value: str) -> Any:
    return effect("search", value)


@function_tool(needs_approval=True)
def pay(value: str) -> Any:
    return effect("pay", value)


agent: Agent[None] = Agent(
    name="travel",
    instructions=lambda _context, _agent: instructions(),
    model=OrbitModel(OpenAIChatCompletionsModel("scripted", client), {"retry": {"initial_delay": "1ms"}}),
    tools=[look_up, book, search, pay],
)


@worker.function("travel", uses=[cancel_booking, answer])
async def travel(prompt: str, ctx: FunctionContext) -> str:
    result = await Runner.run(agent, prompt, max_turns=1000)
    while result.interruptions:
        state, token = result.to_state(), str(ctx.uuid("approval"))
        await ctx.step("ask_approval", lambda question: effect("ask", question), {"token": token, "yes": True})
        is_approved = await ctx.wait_for_signal("wait_approval", answer, correlation_key=token)
        for call in result.interruptions:
            (state.approve if is_approved else state.reject)(call)
        result = await Runner.run(agent, state)
    await ctx.step("finish", lambda: None)
    return str(result.final_output)


if __name__ == "__main__":
    serve(lambda prompt: Runner.run(agent, prompt))
