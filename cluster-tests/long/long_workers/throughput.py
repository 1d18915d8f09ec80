"""Tasks per second of each SDK's conformance worker, and of `orbit bench`'s worker, under the same load."""

import asyncio
import json
import os
import statistics
import subprocess
import time
from argparse import Namespace

from orbit_nodes.measured import Figures, Node, Run, require, until
from orbit_nodes.process import kill, spawn
from orbit_sdk import Client

from .support import cluster, discard

CALLERS = 64
SLOTS = 256
# Long chains keep the callers' share of the CPU small.
CHAIN = 20


def start_worker(run: Run, node: Node, name: str, settings: dict[str, str]) -> subprocess.Popen[bytes]:
    if name == "bench":
        # The benchmark has at least one caller of its own. Its tasks, about 1 in 65, are not counted.
        target = [f"--address=http://{node.http}", f"--grpc-address={node.grpc}"]
        return run.spawn(name, "bench", *target, "--callers=1", f"--chain={CHAIN}", f"--slots={SLOTS}", "--time=1h")
    environment = os.environ | settings | {"ORBIT_ADDRESSES": node.grpc, "ORBIT_SLOTS": str(SLOTS)}
    return spawn(run.cleanup, run.home / f"{name}.log", [f"workers/{name}/conformance/run"], env=environment)


def chain(task: str) -> str:
    steps = [{"id": f"s{n}", "task": task, "after": [f"s{n - 1}"] if n else []} for n in range(CHAIN)]
    return json.dumps({"name": "chain", "version": "1.0.0", "tasks": {task: {"version": "1.0.0"}}, "steps": steps})


async def tasks_per_second(client: Client, seconds: float) -> int:
    async def caller() -> int:
        tasks = 0
        while time.monotonic() < began + seconds:
            await (await client.start("chain")).result()
            tasks += CHAIN
        return tasks

    began = time.monotonic()
    async with asyncio.timeout(seconds + 120):
        return round(sum(await asyncio.gather(*(caller() for _ in range(CALLERS)))) / (time.monotonic() - began))


async def measure(run: Run, name: str, options: Namespace) -> int:
    [node] = cluster(run, 1)
    async with Client(node.grpc) as client:
        await client.deploy(chain("bench.answer" if name == "bench" else "echo"))
        worker = start_worker(run, node, name, options.worker_environment)
        until(f"the {name} worker", lambda: bool(node.call("workers")["workers"]))
        await tasks_per_second(client, options.bench_seconds)  # Warms up the JIT compilers.
        rate = await tasks_per_second(client, options.bench_seconds)
    require(worker.poll() is None, f"the {name} worker exited")
    kill(worker)
    discard(node)
    return rate


async def throughput(run: Run, options: Namespace) -> Figures:
    rates: dict[str, list[int]] = {name: [] for name in ("bench", *options.languages.split())}
    for _ in range(options.rounds):
        for name, samples in rates.items():
            samples.append(await measure(run, name, options))
    baseline = statistics.median(rates["bench"])
    return {
        name: {"tasks_per_second": samples, "ratio": round(statistics.median(samples) / baseline, 2)}
        for name, samples in rates.items()
    }
