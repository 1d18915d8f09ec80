"""The durable function that docs/conformance.md specifies."""

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import Any

from orbit_sdk import Done, Failure, FunctionContext, Task

ECHO = Task("echo")
ITERATIONS = 3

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
            case "task" if "key" in step:
                return await self.ctx.call(name, ECHO, step["input"], key=step["key"])
            case "task":
                return await self.ctx.call(name, ECHO, step["input"])
            case "inline":
                return await self.ctx.step(name, partial(self.body, name), step["input"])
            case "scope":
                return await self.ctx.scope(name, partial(self.enter, name, step["steps"]))
            case "repeat":
                return await self.ctx.repeat(name, 0, partial(self.iterate, name, step["steps"]))
            case "all":
                return await asyncio.gather(*map(self.run, step["branches"]))
            case "fail":
                raise Failure(name)
        raise RuntimeError(name)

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
