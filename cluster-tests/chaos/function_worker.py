"""function_worker.py FOLDER NODE…: serves the durable function of src/workload/functions.rs with the Python SDK.

It appends each effect to FOLDER/effects.jsonl, and regularly crashes between an effect and its result.
"""

import asyncio
import itertools
import json
import os
import sys
from pathlib import Path
from typing import Any

from orbit_sdk import Context, Done, Failure, FunctionContext, Signal, SyncClient, Worker

# A prime, so that the crashes hit every step.
EFFECTS_PER_CRASH = 97
INSTALMENTS = 2

folder, nodes = Path(sys.argv[1]), sys.argv[2:]
worker = Worker(nodes, id="functions", session_file=folder / "functions.session")
effects = (folder / "effects.jsonl").open("ab", buffering=0)
numbers = itertools.count(1)
approved = Signal("approved", int)


@worker.task("loan.pay", version="1.0.0")
async def pay(after: list[int], ctx: Context) -> int:
    """Returns a receipt that no other effect has. `after` holds the receipts that the code saw before."""
    receipt = effects.tell()
    effect = {"id": ctx.execution_id, "key": ctx.idempotency_key, "after": after, "receipt": receipt}
    effects.write(f"{json.dumps(effect)}\n".encode())
    if next(numbers) == EFFECTS_PER_CRASH:
        os.execv(sys.executable, [sys.executable, *sys.argv])
    return receipt


@worker.task("loan.refund", version="1.0.0")
async def refund(step: dict[str, Any], ctx: Context) -> int:
    return await pay([step["output"]], ctx)


async def pay_inline(after: list[int], ctx: Context) -> int:
    return await pay(after, ctx)


@worker.function("loan", uses=[pay, refund, approved])
async def loan(fails: bool, ctx: FunctionContext) -> list[int]:
    async def step(name: str, after: list[int]) -> int:
        return await ctx.step(name, pay_inline, after, retry={"max_attempts": 100})

    async def fees() -> list[int]:
        return [deposit, *await asyncio.gather(step("fee", [deposit]), step("tax", [deposit]))]

    async def instalment(paid: list[int]) -> list[int] | Done[list[int]]:
        await ctx.sleep("term", 0.3)
        paid = [*paid, await step("instalment", paid)]
        return Done(paid) if len(paid) == len(upfront) + INSTALMENTS else paid

    deposit = await ctx.call("deposit", pay, [], retry={"max_attempts": 100}, compensate=refund)
    upfront = await ctx.scope("fees", fees)
    await ctx.wait_for_signal("review", approved)
    receipts = await ctx.repeat("instalments", upfront, instalment)
    if fails:
        raise Failure("DEFAULTED", "the loan is reversed")
    return receipts


if __name__ == "__main__":
    if effects.tell() == 0:
        with SyncClient(nodes, retry_for=600) as client:
            client.deploy(loan)
    worker.run()
