"""One operation of a workload, and the registry of workloads."""

from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from orbit_nodes.measured import Failed
from orbit_sdk import Client, Execution, ExecutionFailed, OrbitError

from .cluster import Api, Cluster
from .journal import Journal


@dataclass(frozen=True)
class Operation:
    cluster: Cluster
    journal: Journal
    client: Client
    # Sum of the acknowledged signals of each ledger execution.
    ledgers: Counter[str]
    # The id and the number are unique in the run, so any map that keeps them grows.
    id: str
    n: int

    @property
    def api(self) -> Api:
        return self.cluster.api

    async def start(self, workflow: str, suffix: str = "", **input: Any) -> Execution:
        return await self.client.start(
            workflow, {"n": self.n} | input, id=self.id + suffix, priority=1 + self.n % 5, fairness_key=self.id
        )

    async def run(self, workflow: str, expected: Any, **input: Any) -> Execution:
        execution = await self.start(workflow, **input)
        expect(await execution.result(), expected)
        return execution


Body = Callable[[Operation], Awaitable[None]]


@dataclass(frozen=True)
class Workload:
    name: str
    period_s: float
    body: Body
    # False if the duration depends on the phase of a clock, or has too few samples for a median.
    is_timed: bool


class Workloads(list[Workload]):
    def every(self, period_s: float, *, is_timed: bool = True) -> Callable[[Body], None]:
        return lambda body: self.append(Workload(body.__name__, period_s, body, is_timed))


def expect(found: object, expected: object) -> None:
    if found != expected:
        raise Failed(f"expected {expected!r:.300}, found {found!r:.300}")


async def expect_error(call: Awaitable[object], code: str) -> None:
    try:
        found = await call
    except (OrbitError, ExecutionFailed) as error:
        if error.code != code:
            raise
    else:
        raise Failed(f"expected {code}, found {found!r:.300}")


async def history(execution: Execution) -> list[dict[str, Any]]:
    return [event async for event in execution.history()]
