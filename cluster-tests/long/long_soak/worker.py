"""A worker process for the tasks and functions of the load. Arguments: the run's directory and the nodes' addresses."""

import asyncio
import os
import sys
from pathlib import Path
from typing import Any

from orbit_sdk import Context, Failure, Tls, Worker

from . import functions


def main(home: Path, addresses: list[str]) -> None:
    # Each process has a new id, as in a Kubernetes deployment.
    name, tls = f"worker-{os.getpid()}", Tls(home / "tls/ca.pem")
    worker = Worker(addresses, id=name, slots=32, tls=tls, token_file=home / "worker.token")

    @worker.task("increment")
    @worker.task("increment.serial")
    @worker.task("increment.paced")
    async def increment(n: int) -> int:
        return n + 1

    @worker.task("reverse")
    async def reverse(text: str) -> str:
        return text[::-1]

    @worker.task("flaky")
    async def flaky(failures: int, context: Context) -> int:
        if context.attempt <= failures:
            raise Failure("FLAKY", retry_after=0.1)
        return context.attempt

    @worker.task("slow")
    async def slow(beats: int, context: Context) -> int:
        for beat in range(beats):
            context.heartbeat(beat)
            await asyncio.sleep(0.5)
        return beats

    @worker.task("deferred")
    async def deferred(_: Any, context: Context) -> Any:
        draft = home / "tokens" / name
        draft.write_text(await context.completion_token())
        draft.replace(home / "tokens" / context.execution_id)
        return context.defer()

    functions.register(worker)
    worker.run(grace=5)


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
