import demo
from orbit_sdk import FunctionContext, Signal, Worker
from orbit_sdk.pydantic_ai import OrbitDurability
from pydantic_ai import Agent

worker = Worker("127.0.0.1:7401")
paid = Signal("paid")
cancel = worker.task("hotels.cancel")(demo.cancel)
agent = Agent(demo.model, name="travel", tools=[demo.find_hotel], capabilities=[OrbitDurability()])


@agent.tool_plain(metadata={"orbit": {"compensate": cancel}})
def book(hotel: str) -> str:
    return demo.book(hotel)


@worker.function("travel", uses=[cancel, paid])
async def travel(request: str, ctx: FunctionContext) -> str:
    plan = await agent.run(request)
    await ctx.wait_for_signal("payment", paid)
    return plan.output


if __name__ == "__main__":
    worker.run()
