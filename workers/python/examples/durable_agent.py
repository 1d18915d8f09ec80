"""A Pydantic AI agent that survives crashes and waits days for an approval. The framework runs its own loop.

pip install pydantic-ai-slim
orbit dev &
python durable_agent.py &
orbit start support --id ticket-1 --input '"Refund my order"'
orbit signal ticket-1 approval true
"""

from typing import Any

from orbit_sdk import Context, FunctionContext, Signal, SyncClient, Worker
from pydantic_ai import Agent, ModelMessage, ModelResponse, RunContext
from pydantic_ai.models import Model
from pydantic_ai.models.test import TestModel
from pydantic_ai.models.wrapper import WrapperModel

worker = Worker()
approval = Signal("approval", bool)
agent = Agent(deps_type=FunctionContext)
model: Model = TestModel()  # A mock that calls each tool once, and then reports their results.


class DurableModel(WrapperModel):
    """Makes each model request a step."""

    def __init__(self, wrapped: Model, ctx: FunctionContext) -> None:
        super().__init__(wrapped)
        self.ctx = ctx

    async def request(self, messages: list[ModelMessage], *arguments: Any, **keywords: Any) -> ModelResponse:
        async def ask(_: object) -> ModelResponse:
            return await self.wrapped.request(messages, *arguments, **keywords)

        # A replay compares this input. It omits the messages' timestamps and run ids, which differ each time.
        return await self.ctx.step("model", ask, [getattr(part, "content", None) for part in messages[-1].parts])


@agent.tool
async def order_status(run: RunContext[FunctionContext], order: str) -> str:
    return await run.deps.step("status", fetch_status, order)


@agent.tool
async def refund(run: RunContext[FunctionContext], order: str) -> str:
    if not await run.deps.wait_for_signal("review", approval, timeout="3d"):
        return "refund denied"
    return await run.deps.step("refund", pay_back, order)


@worker.function("support", uses=[approval])
async def support(question: str, ctx: FunctionContext) -> str:
    return (await agent.run(question, model=DurableModel(model, ctx), deps=ctx)).output


def fetch_status(order: str) -> str:
    return f"order {order} was lost"


def pay_back(order: str, ctx: Context) -> str:
    print(f"refunding order {order} with the idempotency key {ctx.idempotency_key}")
    return "refunded"


if __name__ == "__main__":
    with SyncClient() as orbit:
        orbit.deploy(support)
    worker.run()
