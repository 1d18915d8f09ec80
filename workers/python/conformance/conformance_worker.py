"""The worker that docs/conformance.md specifies."""

import asyncio
import logging
import math
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Literal, NotRequired, TypedDict

from conformance_function import USES, interpret
from orbit_sdk import Context, Failure, Worker

worker = Worker(
    os.environ.get("ORBIT_ADDRESSES", "127.0.0.1:7401"),
    id=os.environ.get("ORBIT_WORKER_ID", "conformance-python"),
    slots=int(os.environ.get("ORBIT_SLOTS", "4")),
    session_file=os.environ.get("ORBIT_SESSION_FILE"),
)


@dataclass
class Fail:
    mode: Literal["failure", "exception", "invalid_output"]
    code: str = "FAILED"
    message: str = ""
    retryable: bool = True
    unknown: bool = False
    details: Any = None
    retry_after_ms: int = 0


@dataclass
class Wait:
    ms: int
    until: str | None = None
    log: str | None = None

    def record(self, line: str) -> None:
        if self.log:
            with open(self.log, "a") as file:
                print(line, file=file)

    def pauses(self) -> Iterator[float]:
        self.record("started")
        end = time.monotonic() + self.ms / 1000
        while (left := end - time.monotonic()) > 0 and not (self.until and os.path.exists(self.until)):
            yield min(left, 0.02)


class Beat(TypedDict):
    count: int
    fail: NotRequired[bool]


class Big(TypedDict):
    bytes: int


@worker.task("echo")
async def echo(value: Any) -> Any:
    return value


@worker.task("fail")
async def fail(spec: Fail) -> float:
    if spec.mode == "failure":
        raise Failure(
            spec.code,
            spec.message,
            retryable=spec.retryable,
            unknown=spec.unknown,
            details=spec.details,
            retry_after=spec.retry_after_ms / 1000,
        )
    if spec.mode == "exception":
        raise RuntimeError(spec.message)
    return math.nan


@worker.task("sleep")
async def sleep(wait: Wait) -> str:
    try:
        for seconds in wait.pauses():
            await asyncio.sleep(seconds)
    except asyncio.CancelledError:
        wait.record("cancelled")
        raise
    return "slept"


@worker.task("block")
async def block(wait: Wait) -> str:
    for seconds in wait.pauses():
        time.sleep(seconds)  # noqa: ASYNC251 - blocking the event loop is the purpose of this task
    return "blocked"


@worker.task("beat")
def beat(spec: Beat, ctx: Context) -> Any:
    for n in range(1, spec["count"] + 1):
        ctx.heartbeat({"n": n})
    if spec.get("fail"):
        raise Failure("BEAT_FAILED")
    return ctx.last_details


@worker.task("big")
def big(spec: Big) -> str:
    return "x" * spec["bytes"]


worker.function("interpret", version="1.1.0", also_serves=["1.0.0"], uses=USES)(interpret)

if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    worker.run(grace=int(os.environ.get("ORBIT_GRACE_MS", "30000")) / 1000)
