"""The worker and the effects of a test agent. `workers/typescript/conformance/agent.ts` does the same.

AGENT_NODE and AGENT_PROVIDER name the servers. An execution's id is also its prompt, which selects its script.
"""

import asyncio
import gc
import json
import os
import signal
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import closing, suppress
from http.client import HTTPConnection
from typing import Any

from openai import AsyncOpenAI
from orbit_sdk import Context, Interceptor, Worker, current_context
from orbit_sdk._functions.build_id import build_id

PROVIDER = os.environ["AGENT_PROVIDER"]


class Killer(Interceptor):
    """If an execution's id begins with `killed`, the process dies as soon as it has completed one step of it."""

    def __init__(self) -> None:
        self._served: set[str] = set()

    async def intercept_task(self, input: Any, ctx: Context, proceed: Callable[[Any], Awaitable[Any]]) -> Any:
        if ctx.execution_id.startswith("killed") and ctx.execution_id in self._served:
            os.kill(os.getpid(), signal.SIGKILL)
        self._served.add(ctx.execution_id)
        return await proceed(input)


worker = Worker(os.environ["AGENT_NODE"], id="agent", session_file="session", interceptors=[Killer()])
client = AsyncOpenAI(base_url=PROVIDER, api_key="none", max_retries=0)


def instructions() -> str:
    """Each process has another prompt, as if it had been edited."""
    return f"You are the travel agent {os.getpid()}."


def effect(tool: str, value: Any) -> Any:
    """Reports the effect, and then returns or raises what the value asks for."""
    context = current_context()
    execution, key = (context.execution_id, context.idempotency_key) if context else ("outside", None)
    body = {"execution": execution, "tool": tool, "value": value, "key": key}
    with closing(HTTPConnection(PROVIDER.removeprefix("http://"), timeout=60)) as connection:
        connection.request("POST", "/effects", json.dumps(body))
        connection.getresponse().read()
    if value == "crash":
        raise ConnectionError("the line has dropped")
    if value == "slow" and context:
        with suppress(asyncio.CancelledError):
            context.sleep(60)
    if value in ("huge", "opaque"):
        return "x" * (3 << 20) if value == "huge" else object()
    return f"{tool} {value}"


@worker.task("hotels.cancel")
def cancel_booking(step: dict[str, Any]) -> None:
    effect("cancel", step)


def serve(run_agent: Callable[[str], Coroutine[Any, Any, object]]) -> None:
    """Runs the agent outside a function, and then replaces the worker whenever it dies.

    A fork saves the seconds that a framework takes for its imports and its first run.
    """
    asyncio.run(run_agent("outside"))
    build_id([])  # Caches the hashes of the imported modules.
    gc.freeze()
    while pid := os.fork():
        if os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) != -signal.SIGKILL:
            return
    worker.run()
