"""Adds two steps to purchase.py, and declares them with `late`."""

import shop
from orbit_sdk import Failure, FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
packed = Signal("packed")


@worker.function("purchase", uses=[packed])
async def purchase(order: str, ctx: FunctionContext) -> str:
    risk = await ctx.step("fraud", shop.rate_risk, order, late="skip")
    if risk is not None and risk > 80:
        raise Failure("FRAUD")
    await ctx.step("charge", shop.charge, order)
    await ctx.step("receipt", shop.send_receipt, order, late="run")
    await ctx.step("coupon", shop.send_coupon, order)
    await ctx.wait_for_signal("packing", packed)
    return await ctx.step("ship", shop.ship, order)


if __name__ == "__main__":
    worker.run()
