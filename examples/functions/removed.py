"""Removes a step of renamed.py, and declares that with `retired`."""

import shop
from orbit_sdk import Failure, FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
packed = Signal("packed")


@worker.function("purchase", uses=[packed], retired=["coupon"])
async def purchase(order: str, ctx: FunctionContext) -> str:
    risk = await ctx.step("fraud", shop.rate_risk, order)
    if risk > 80:
        raise Failure("FRAUD")
    await ctx.step("payment", shop.charge_in_currency, {"order": order, "currency": "EUR"})
    await ctx.step("receipt", shop.send_receipt, order)
    await ctx.wait_for_signal("packing", packed)
    return await ctx.step("ship", shop.ship, order)


if __name__ == "__main__":
    worker.run()
