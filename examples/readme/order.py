"""The durable function of the README. Workers in any language serve its tasks."""

from dataclasses import dataclass

from orbit_sdk import Compensation, Failure, FunctionContext, Signal, SyncClient, Task, Worker

worker = Worker("127.0.0.1:7401")


@dataclass
class Order:
    id: str
    cents: int


charge = Task("payments.charge", "1.0.0", input=Order, output=str)
refund = Task("payments.refund", "1.0.0", input=object, output=object)
ship = Task("parcels.ship", "1.0.0", input=Order, output=str)
recall = Task("parcels.recall", "1.0.0", input=object, output=object)
approved = Signal("approved", bool)


@worker.function("checkout", uses=[charge, refund, ship, recall, approved], stable_keys=True)
async def checkout(o: Order, ctx: FunctionContext) -> str:
    await ctx.call("charge", charge, o, compensate=Compensation(refund, on_failure="suspend"))
    if o.cents > 100_000 and not await ctx.wait_for_signal("review", approved, timeout="3d"):
        raise Failure("REJECTED")
    return await ctx.call("ship", ship, o, compensate=Compensation(recall, on_failure="suspend"))


if __name__ == "__main__":
    with SyncClient("127.0.0.1:7401") as orbit:
        orbit.deploy(checkout)
    worker.run()
