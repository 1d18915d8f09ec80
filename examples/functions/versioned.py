"""Adds a signal to removed.py. That changes `uses`, so it is a new version."""

import shop
from orbit_sdk import Failure, FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
packed = Signal("packed")
labelled = Signal("labelled")


@worker.function("purchase", version="2.0.0", uses=[packed, labelled], also_serves=["1.0.0"])
async def purchase(order: str, ctx: FunctionContext) -> str:
    risk = await ctx.step("fraud", shop.rate_risk, order)
    if risk > 80:
        raise Failure("FRAUD")
    await ctx.step("payment", shop.charge_in_currency, {"order": order, "currency": "EUR"})
    await ctx.step("receipt", shop.send_receipt, order)
    await ctx.wait_for_signal("packing", packed)
    if ctx.version != "1.0.0":
        await ctx.wait_for_signal("labelling", labelled)
    return await ctx.step("ship", shop.ship, order)


if __name__ == "__main__":
    worker.run()
