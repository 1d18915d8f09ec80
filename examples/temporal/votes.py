import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from orbit_sdk import Failure, FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
vote = Signal("vote", str)


@worker.function("ballot", uses=[vote])
async def ballot(quorum: int, ctx: FunctionContext) -> list[str]:
    voted_at = {}
    changed = asyncio.Event()

    def on_signal(signal: Signal[Any, Any], handler: Callable[[Any], Coroutine[Any, Any, None]]) -> None:
        async def listen() -> None:
            while True:
                asyncio.create_task(handler(await ctx.wait_for_signal(signal.name, signal)))

        asyncio.create_task(listen())

    async def wait_condition(is_true: Callable[[], bool], seconds: float) -> bool:
        try:
            async with asyncio.timeout(seconds):
                while not is_true():
                    changed.clear()
                    await changed.wait()
        except TimeoutError:
            return False
        return True

    async def on_vote(voter: str) -> None:
        voted_at[voter] = await ctx.now()
        changed.set()

    on_signal(vote, on_vote)
    await ctx.now()  # The handlers first get all signals that have arrived already.
    if not await wait_condition(lambda: len(voted_at) >= quorum, 3600):
        raise Failure("NO_QUORUM")
    return list(voted_at)


if __name__ == "__main__":
    worker.run()
