import shop
from orbit_sdk import FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
packed = Signal("packed")


@worker.function("purchase", uses=[packed])
async def purchase(order: str, ctx: FunctionContext) -> str:
    await ctx.step("charge", shop.charge, order)
    await ctx.step("coupon", shop.send_coupon, order)
    await ctx.wait_for_signal("packing", packed)
    return await ctx.step("ship", shop.ship, order)


if __name__ == "__main__":
    worker.run()
