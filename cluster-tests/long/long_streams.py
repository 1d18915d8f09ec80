"""Measures live streams on three nodes with default settings. Run it with ci/long/streams.

`sse` and `grpc` open 1,000 idle streams of distinct executions on one node, and compare the memory and CPU of all three
nodes with the time before. Each SSE stream has its own connection, and the gRPC streams share one.
`latency` measures the time from a request to its update on each node.

A wrong result fails the run. A missed performance target is only recorded.
"""

import argparse
import json
import os
import resource
import statistics
import time
from collections.abc import Callable, Iterator

import grpc
from long_measure import record, sandbox, set_up
from orbit_nodes.measured import TIMEOUT_S, Figures, Node, Run, connect, require, since, three_nodes

STREAMS = 1_000
IDLE_S = 30
SETTLE_S = 3
WORKFLOWS = """
name: idle
version: 1.0.0
signals: {go: {}}
steps: [{id: wait, await: {signal: go}}]
---
name: busy
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: work, task: work}]
"""

Stream = Iterator[bytes]


def open_sse(run: Run, node: Node, executions: list[str]) -> Iterator[Stream]:
    for execution in executions:
        connection = run.cleanup.enter_context(connect(node.http))
        connection.request("GET", f"/v1/executions/{execution}/stream")
        yield iter(connection.getresponse())


def open_grpc(run: Run, node: Node, executions: list[str]) -> Iterator[Stream]:
    channel = run.cleanup.enter_context(grpc.insecure_channel(node.grpc))
    call: grpc.UnaryStreamMultiCallable[bytes, bytes]
    call = channel.unary_stream("/orbit.api.v1.OrbitService/StreamExecution")
    for execution in executions:
        # The request has only field 1, so it needs no generated code.
        yield iter(call(bytes([0x0A, len(execution)]) + execution.encode(), timeout=TIMEOUT_S))


def read_until(stream: Stream, text: str) -> None:
    require(any(text.encode() in message for message in stream), f"a stream ended before {text}")


def idle_usage(run: Run, nodes: list[Node]) -> tuple[float, float]:
    """The memory in MiB and the percentage of one core that the nodes use together."""
    before, began = sum(node.cpu_seconds() for node in nodes), time.monotonic()
    time.sleep(run.scaled(IDLE_S))
    cpu_percent = 100 * (sum(node.cpu_seconds() for node in nodes) - before) / since(began)
    return sum(node.rss_mib() for node in nodes), cpu_percent


def measure_idle(run: Run, nodes: list[Node], opener: Callable[[Run, Node, list[str]], Iterator[Stream]]) -> Figures:
    nodes[0].fill("idle", STREAMS)
    executions = [f"idle-{n}" for n in range(STREAMS)]
    time.sleep(SETTLE_S)
    rss_before, cpu_before = idle_usage(run, nodes)
    streams = list(opener(run, nodes[0], executions))
    for stream in streams:
        read_until(stream, "WorkflowCreated")
    rss, cpu = idle_usage(run, nodes)
    for execution in executions:
        nodes[1].call(f"executions/{execution}/signals/go", {})
    for stream in streams:
        read_until(stream, "COMPLETED")
    figures = {"added_mib": rss - rss_before, "cpu_percent_without": cpu_before, "cpu_percent_with": cpu}
    return {"streams": STREAMS} | {name: round(value, 1) for name, value in figures.items()}


def measure_latency(run: Run, nodes: list[Node]) -> Figures:
    first = nodes[0]
    worker = {"worker_id": "w", "runtime": "go", "contracts": [{"task_name": "work", "contract_version": "1.0.0"}]}
    session = {"worker_session_id": first.call("workers/register", worker)["worker_session_id"]}
    samples: dict[str, list[float]] = {"details_ms": [], "event_ms": []}
    for n in range(run.scaled(30)):
        first.start("busy", n)
        token = first.call("workers/poll", session)["token"]
        (stream,) = open_sse(run, nodes[n % 3], [f"busy-{n}"])
        read_until(stream, "StepDispatched")
        for name, path, field in (("details_ms", "heartbeat", "details"), ("event_ms", "complete", "output")):
            began = time.monotonic()
            first.call(f"tasks/{path}", {"token": token, field: name})
            read_until(stream, name)
            samples[name].append(1000 * since(began))
    return {name: {"p50": round(statistics.median(times)), "max": round(max(times))} for name, times in samples.items()}


STEPS: dict[str, Callable[[Run, list[Node]], Figures]] = {
    "sse": lambda run, nodes: measure_idle(run, nodes, open_sse),
    "grpc": lambda run, nodes: measure_idle(run, nodes, open_grpc),
    "latency": measure_latency,
}


def main() -> None:
    options = set_up(argparse.ArgumentParser(description=__doc__), STEPS)
    os.environ["no_proxy"] = "127.0.0.1"
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    figures: Figures = {}
    for step in options.steps:
        with sandbox(options.orbit, options.scale) as run:
            nodes = three_nodes(run, 16)
            nodes[0].call("workflows", WORKFLOWS)
            figures[step] = STEPS[step](run, nodes)
        print(f"{step}: {json.dumps(figures[step])}", flush=True)
    record(options, figures)


if __name__ == "__main__":
    main()
