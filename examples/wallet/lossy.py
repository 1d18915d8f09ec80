"""Pretends that the network loses the first answer of every task, after its transaction has committed."""

from collections.abc import Awaitable, Callable
from typing import Any

from orbit_sdk import Context, Failure, Interceptor


class LoseFirstAnswer(Interceptor):
    async def intercept_task(self, input: Any, ctx: Context, proceed: Callable[[Any], Awaitable[Any]]) -> Any:
        output = await proceed(input)
        if ctx.attempt == 1:
            raise Failure("ANSWER_LOST", unknown=True)
        return output
