"""The durable functions of the load."""

from typing import Any

from orbit_sdk import Done, Failure, Function, FunctionContext, Signal, Task, Worker

increment = Task("increment", "1.0.0", input=int, output=int)
add = Signal("add", int, reply=int)


def register(worker: Worker) -> list[Function[Any, Any]]:
    @worker.function("tally", uses=[increment, add])
    async def tally(input: dict[str, int], ctx: FunctionContext) -> int:
        """Adds up signals until one is zero, and replies to each with the total plus one."""

        async def receive(total: int) -> int | Done[int]:
            message = await ctx.receive_signal("message", add)
            total += message.payload
            await message.reply(await ctx.call("answer", increment, total))
            return total if message.payload else Done(total)

        return await ctx.repeat("messages", input["n"], receive)

    @worker.function("double")
    async def double(n: int, ctx: FunctionContext) -> int:
        return int(await ctx.step("multiply", lambda n: 2 * n, n))

    @worker.task("undo")
    async def undo(_: Any) -> None:
        pass

    @worker.function("refused", uses=[increment, double, undo])
    async def refused(input: dict[str, int], ctx: FunctionContext) -> None:
        n = await ctx.call("a", increment, input["n"], compensate=undo)
        await ctx.race("pause", ctx.sleep("short", "100ms"), ctx.sleep("long", "1d"))
        await ctx.publish("doubled", await ctx.call("b", double, n, compensate=undo))
        raise Failure("REFUSED")

    return [tally, refused]
