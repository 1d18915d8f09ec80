"""Open-loop load: operations begin at a fixed rate, however slow the cluster is. Their timeout bounds their number."""

import asyncio
import itertools
import random
import traceback
from collections import Counter

from . import operator_workloads, workloads
from .cluster import OPERATION_TIMEOUT_S, Cluster
from .journal import Journal
from .operation import Operation, Workload

WORKLOADS = [*workloads.WORKLOADS, *operator_workloads.WORKLOADS]
CLIENT_PERIOD_S = 10


class Load:
    def __init__(self, cluster: Cluster, journal: Journal, seed: int) -> None:
        self._cluster, self._journal, self._seed = cluster, journal, seed
        self._clients = [cluster.client()]
        self._numbers = itertools.count(1)
        self.ledgers: Counter[str] = Counter()

    async def run(self) -> None:
        """Returns when the last operation has ended."""
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._rotate_clients())
                for workload in WORKLOADS:
                    group.create_task(self._generate(workload, group))
        finally:
            for client in self._clients:
                await client.close()

    async def _rotate_clients(self) -> None:
        """A client keeps its node until that fails, so old clients would all end up on the permanent nodes."""
        while self._journal.now_s() < self._journal.timeline.seconds:
            await asyncio.sleep(CLIENT_PERIOD_S)
            self._clients.append(self._cluster.client())
            if len(self._clients) > OPERATION_TIMEOUT_S / CLIENT_PERIOD_S + 2:
                await self._clients.pop(0).close()

    async def _generate(self, workload: Workload, group: asyncio.TaskGroup) -> None:
        jitter = random.Random(f"{self._seed}:{workload.name}")
        for period in range(int(self._journal.timeline.seconds / workload.period_s)):
            due_s = (period + jitter.random()) * workload.period_s
            await self._journal.sleep_until(due_s)
            group.create_task(self._perform(workload, due_s))

    async def _perform(self, workload: Workload, due_s: float) -> None:
        journal, name, n = self._journal, workload.name, next(self._numbers)
        operation = Operation(self._cluster, journal, self._clients[-1], self.ledgers, f"{name}-{n}", n)
        try:
            async with asyncio.timeout(OPERATION_TIMEOUT_S):
                await workload.body(operation)
        except Exception as error:  # noqa: BLE001 - the journal fails the run
            stack = traceback.extract_tb((error.__cause__ or error).__traceback__)
            journal.error(f"{operation.id}: {error!r} at {[frame.line for frame in stack if frame.name == name]}")
            await self._save_history(operation.id)
            return
        journal.add(f"done:{name}", 1)
        latency_ms = (journal.now_s() - due_s) * 1000
        if due_s < journal.healthy_since_s:
            journal.add(f"fault_latency_ms:{name}", latency_ms)
        elif workload.is_timed:
            journal.add(f"latency_ms:{name}", latency_ms)
            if workload.period_s <= 1:
                journal.add(f"tail_latency_ms:{name}", latency_ms)

    async def _save_history(self, execution: str) -> None:
        """Keeps the evidence, which retention would soon delete."""
        request = self._cluster.api.get(f"executions/{execution}/history?omit_payloads=true")
        (history_or_error,) = await asyncio.gather(request, return_exceptions=True)
        with (self._cluster.home / "histories.log").open("a") as log:
            print(execution, history_or_error, file=log)
