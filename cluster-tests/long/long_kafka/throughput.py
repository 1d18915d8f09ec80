"""The relay's rate, relative to that of a program which only posts to the same webhook."""

import itertools
import json
import statistics
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable
from pathlib import Path
from typing import Any

from orbit_kafka.broker import Broker
from orbit_kafka.intake import SECRET, Relay, Webhook
from orbit_kafka.topic import Record, Topic
from orbit_nodes.measured import cpu_seconds
from orbit_nodes.rates import compare
from orbit_nodes.sandbox import ENVIRONMENT, TIMEOUT, Sandbox, until

MIN_RATIO = 0.8
PARTITIONS = 8
CONCURRENCY = 64
# Each side of a round sends this share of RECORDS.
SHARE = 10


def run(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    direct = sandbox.directory / "direct"
    subprocess.run(["go", "build", "-o", direct, Path(__file__).with_name("direct.go")], check=True)
    webhook = Webhook(sandbox.node().start().init(), "intake").create()
    topic = Topic(Broker(sandbox), "intake", PARTITIONS)
    relay = Relay(sandbox, topic, webhook.url, f"--concurrency={CONCURRENCY}").await_partitions(PARTITIONS)
    count = max(1, options.records // SHARE)
    rounds = itertools.count()

    def direct_rate() -> float:
        arguments = [webhook.url, SECRET, f"round-{next(rounds)}", str(count), str(CONCURRENCY)]
        return count / float(subprocess.check_output([direct, *arguments], env=ENVIRONMENT))

    def finished() -> int:
        records = relay.records()
        return records.get("sent", 0) + records.get("duplicate", 0)

    def await_finished(goal: int) -> None:
        until(f"{goal} finished records", lambda: finished() >= goal)

    def relay_rate() -> float:
        """A transaction reveals the whole backlog at once, so the producer's time does not count."""
        goal = finished() + count
        producer = topic.transaction()
        topic.produce((Record(json.dumps({"n": n}), str(n), n % PARTITIONS) for n in range(count)), producer)
        began = time.monotonic()
        producer.commit_transaction(TIMEOUT)
        # Each step has its own timeout, so a slow machine passes.
        for step in [*range(goal - count, goal, 1000), goal]:
            await_finished(step)
        return count / (time.monotonic() - began)

    node_cpu: dict[str, list[float]] = {"direct": [], "relay": []}

    def with_cpu(side: str, rate: Callable[[], float]) -> Callable[[], float]:
        def measure() -> float:
            before = cpu_seconds(webhook.node.process)
            result = rate()
            node_cpu[side].append(cpu_seconds(webhook.node.process) - before)
            return result

        return measure

    figures = compare(options.rounds, with_cpu("direct", direct_rate), with_cpu("relay", relay_rate))
    # The ratio of the rates if only the node's CPU limits them. Other load on the machine hardly changes it.
    pairs = zip(node_cpu["direct"][1:], node_cpu["relay"][1:], strict=True)
    figures["ratio_by_node_cpu"] = round(statistics.median(old / new for old, new in pairs), 2)
    missed = [f"the relay reaches under {MIN_RATIO} of the webhook's rate"] if figures["ratio"] < MIN_RATIO else []
    # The node has served both sides, and the relay only one.
    cpu_ratio = round(2 * cpu_seconds(relay.process) / cpu_seconds(webhook.node.process), 2)
    return figures | {"records_per_round": count, "relay_to_node_cpu": cpu_ratio, "missed": missed}
