"""A bank, and helpers for tests of durable functions on a node."""

import uuid
from contextlib import aclosing, asynccontextmanager

from orbit_sdk import Client, Task, Worker

CHARGE, REFUND = Task("bank.charge"), Task("bank.refund")
ONCE = {"max_attempts": 1}


class Bank:
    """Books each idempotency key once, and records every call."""

    def __init__(self):
        self.ledger, self.calls, self.keys = {}, [], set()

    async def charge(self, cents: int, ctx) -> int:
        self.calls.append(cents)
        self.keys.add(ctx.idempotency_key)
        return self.ledger.setdefault(ctx.idempotency_key, cents)

    async def refund(self, step):
        self.ledger.pop(step["idempotency_key"], None)

    @property
    def charges(self):
        return sorted(self.ledger.values())


class App:
    """One workflow name, whose code a test can replace."""

    def __init__(self, address):
        self.address, self.name, self.bank = address, f"f{uuid.uuid4().hex}", Bank()
        self.client = Client(address)

    def worker(self, **options):
        worker = Worker(self.address, id=uuid.uuid4().hex, **options)
        worker.task(CHARGE.name)(self.bank.charge)
        worker.task(REFUND.name)(self.bank.refund)
        return worker

    def uses(self, *others):
        return [CHARGE, REFUND, *others]

    @asynccontextmanager
    async def serve(self, code, *uses, worker=None, **options):
        worker = worker or self.worker()
        await self.client.deploy(worker.function(self.name, uses=self.uses(*uses), **options)(code))
        async with worker.running():
            yield worker

    async def suspension(self, code, *uses, **options):
        """Starts an execution, and returns the error with which it is suspended."""
        async with self.serve(code, *uses, **options):
            self.execution = await self.start()
            return (await event(self.execution, "StepSuspended"))["error"]

    async def redrive(self, code, *uses):
        async with self.serve(code, *uses):
            await self.execution.redrive()
            return await self.execution.result()

    async def run_until(self, step, code, *uses, input=None):
        """Starts an execution, and leaves it without a worker once it has added this step."""
        async with self.serve(code, *uses):
            self.execution = await self.start(input)
            await event(self.execution, "StepAdded", step)
        return self.execution

    async def resume(self, code, *uses, **options):
        async with self.serve(code, *uses, **options):
            return await result(self.execution)

    async def start(self, input=None):
        return await self.client.start(self.name, input)

    async def run(self, code, *uses, input=None, **options):
        async with self.serve(code, *uses, **options):
            self.execution = await self.start(input)
            return await result(self.execution)


async def event(execution, kind, step=None, *, after_suspension=False):
    """Waits for the first such event of the run, or for the first after a step was suspended."""
    async with aclosing(execution.stream()) as updates:
        async for update in updates:
            found = update.event or {}
            if after_suspension:
                after_suspension = found.get("type") != "StepSuspended"
                continue
            if found.get("type") == kind and step in (None, found.get("step")):
                return found
            assert found.get("type") != "StepSuspended", found
    raise AssertionError(f"no {kind} of {step}: {await execution.state()}")


async def result(execution):
    """The result of a run that was never suspended."""
    async for update in execution.stream():
        assert (update.event or {}).get("type") != "StepSuspended", update.event
    return await execution.result()


async def unhandled(execution):
    """The payloads of the signals that the SDK has reported as unhandled in the first run."""
    outputs = {it["step"]: it.get("output") async for it in execution.history(run=1) if it["type"] == "StepSucceeded"}
    return sorted(outputs[wait] for step, wait in outputs.items() if ".unhandled_signal@" in step)


async def buffered_again(execution):
    """The payloads of the signals that have gone back to the buffer in the first run, and have stayed there."""
    events = [it async for it in execution.history(run=1)]
    payloads = {it["seq"]: it.get("payload") for it in events if it["type"] == "SignalReceived"}
    last = {it["signal_seq"]: it["type"] for it in events if it["type"] in ("SignalConsumed", "SignalReturned")}
    return [payloads[seq] for seq, kind in last.items() if kind == "SignalReturned"]
