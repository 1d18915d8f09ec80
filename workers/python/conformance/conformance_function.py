"""The durable function that docs/conformance.md specifies."""

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import Any

from orbit_sdk import Done, Failure, FunctionContext, Signal, Step, Task

ECHO = Task("echo")
PING = Signal("ping", int, reply=int)
KEYED_PING = Signal("keyed_ping", int, keyed=True)
USES = (ECHO, PING, KEYED_PING)
ITERATIONS = 3
STEP_CANCELLED = "STEP_CANCELLED"

Instruction = dict[str, Any]


@dataclass
class Program:
    steps: list[Instruction]
    log: str


@dataclass
class Interpreter:
    ctx: FunctionContext
    log: str

    async def run(self, steps: list[Instruction]) -> list[Any]:
        return [await self.run_one(step) for step in steps]

    async def run_one(self, step: Instruction) -> Any:
        name = step.get("name", "")
        match step["kind"]:
            case "task" | "inline" | "scope" | "wait":
                return await self.request(step)
            case "repeat":
                return await self.ctx.repeat(name, 0, partial(self.iterate, name, step["steps"]))
            case "all":
                return await asyncio.gather(*map(self.run, step["branches"]))
            case "reply":
                received = await self.ctx.receive_signal(name, PING)
                await received.reply(received.payload)
                return received.payload
            case "race":
                result = await self.ctx.race(name, *map(self.request, step["steps"]))
                return {"winner": result.winner, "value": result.value}
            case "cancel":
                return await self.cancel(step["step"], step["steps"])
            case "timeout":
                return await self.time_out(step["step"], step["ms"])
            case "fail":
                raise Failure(name)
        raise RuntimeError(name)

    def request(self, step: Instruction) -> Step[Any]:
        name = step["name"]
        options: dict[str, Any] = {option: step[option] for option in ("key", "late") if option in step}
        match step["kind"]:
            case "task":
                return self.ctx.call(name, ECHO, step["input"], **options)
            case "inline":
                return self.ctx.step(name, partial(self.body, name), step["input"], **options)
            case "scope":
                return self.ctx.scope(name, partial(self.enter, name, step["steps"]))
        if "timeout_ms" in step:
            options["timeout"] = step["timeout_ms"] / 1000
        key = step.get("correlation_key")
        return self.ctx.wait_for_signal(name, PING if key is None else KEYED_PING, correlation_key=key, **options)

    async def cancel(self, step: Instruction, steps: list[Instruction]) -> Any:
        task = asyncio.create_task(self.request(step))
        await self.run(steps)
        task.cancel()
        await asyncio.wait([task])
        return STEP_CANCELLED if task.cancelled() else task.result()

    async def time_out(self, step: Instruction, ms: int) -> Any:
        try:
            async with asyncio.timeout(ms / 1000):
                return await self.request(step)
        except TimeoutError:
            return STEP_CANCELLED

    def body(self, name: str, value: int) -> int:
        self.record(name)
        return value

    async def enter(self, line: str, steps: list[Instruction]) -> list[Any]:
        self.record(line)
        return await self.run(steps)

    async def iterate(self, name: str, steps: list[Instruction], state: int) -> int | Done[int]:
        await self.enter(f"{name} {state}", steps)
        return Done(state + 1) if state + 1 == ITERATIONS else state + 1

    def record(self, line: str) -> None:
        with open(self.log, "a") as file:
            print(line, file=file)


async def interpret(program: Program, ctx: FunctionContext) -> list[Any]:
    return await Interpreter(ctx, program.log).run(program.steps)
