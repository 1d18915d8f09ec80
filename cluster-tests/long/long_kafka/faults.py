"""Each record yields one execution and one final record, although relays, the broker and shard leaders are killed."""

import json
import random
from argparse import Namespace
from collections import Counter
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

from orbit_kafka.broker import Broker
from orbit_kafka.intake import Relay, Webhook
from orbit_kafka.output import Event, Output, statuses
from orbit_kafka.topic import Record, Topic
from orbit_nodes.process import kill
from orbit_nodes.sandbox import Node, Sandbox, until

from .cluster import Cluster

SHARDS = 3
PARTITIONS = 8
KEYS = 1000
RECORDS_PER_FAULT = 4000
SENT = 'records_total{result="sent"}'
# The attribute lets a list show which record has started each execution.
WORKFLOW = {
    "attributes": {"n": {"type": "string", "value": "string(input.n)"}},
    "steps": [{"id": "done", "sleep": "1ms"}],
}


class Trial:
    def __init__(self, sandbox: Sandbox, seed: int) -> None:
        self.random = random.Random(seed)
        self.cluster = Cluster(sandbox, SHARDS)
        self.nodes = self.cluster.nodes
        Webhook(self.nodes[0], "intake").create(WORKFLOW)
        self.broker = Broker(sandbox)
        self.topic = Topic(self.broker, "intake", PARTITIONS)
        self.relays = [
            Relay(sandbox, self.topic, Webhook(node, "intake").url, "--session-timeout=6s", index=index)
            for index, node in enumerate(self.nodes[:2])
        ]
        self.changes = Topic(self.broker, "changes", PARTITIONS)
        addresses = ",".join(f"http://{node.address()}" for node in self.nodes)
        self.output = Output(sandbox, self.nodes[0], self.changes, f"--address={addresses}", index=2).ready()

    def produce(self, numbers: range) -> None:
        keys = (self.random.randrange(KEYS) for _ in numbers)
        pairs = zip(numbers, keys, strict=True)
        self.topic.produce(Record(json.dumps({"n": n}), str(key), key % PARTITIONS) for n, key in pairs)

    def committed(self) -> int:
        return sum(max(offset, 0) for offset in self.topic.committed())

    def await_committed(self, count: int) -> None:
        """Fails only when the progress ends, so a slow machine passes."""
        while (before := self.committed()) < count:
            until(f"more than {before} committed records", lambda: self.committed() > before)

    def total(self, metric: str) -> float:
        return sum(relay.metrics()[metric] for relay in self.relays)

    def kill_during(self, numbers: range, fault: Callable[[], None]) -> float:
        """Produces records, and strikes once the first has started. Returns the backlog at that time."""
        before = self.total(SENT)
        self.produce(numbers)
        until("a new execution", lambda: self.total(SENT) > before)
        backlog = self.total("pending_records")
        fault()
        self.await_committed(numbers.stop)
        return backlog

    def kill_from_kafka(self) -> None:
        relay = max(self.relays, key=lambda relay: relay.metrics()["pending_records"])
        kill(relay.process)
        relay.start()

    def kill_to_kafka(self) -> None:
        """Aims at a page that is partly written."""
        until("a pending change", lambda: any(self.output.metrics()["pending_changes"] for _ in range(200)))
        kill(self.output.process)
        self.output.start()

    def kill_broker(self) -> None:
        kill(self.broker.process)
        self.broker.start()

    def kill_leader(self) -> None:
        def leads(node: Node) -> bool:
            return any(shard["role"] == "leader" for shard in node.call("/v1/health").json()["shards"])

        leaders = until("a leader", lambda: [node for node in self.nodes if leads(node)])
        self.cluster.start(self.random.choice(leaders).kill()).ready()

    def read(self, path: str, body: object = None) -> Any:
        def page() -> Any:
            response = self.nodes[0].call(path, body)
            return response.json() if response.status == 200 else None

        return until("a leader for each shard", page)

    def executions(self) -> dict[str, int]:
        """The record of each execution. A count would end at its limit of rows."""
        found: dict[str, int] = {}
        path = first = "/v1/executions?workflow=intake&limit=1000"
        while True:
            page = self.read(path)
            found.update((it["execution_id"], int(it["attributes"]["n"])) for it in page["executions"])
            if not page.get("next_cursor"):
                return found
            path = f"{first}&cursor={quote(page['next_cursor'])}"

    def written(self) -> list[Event]:
        """The output, once all executions have ended and the relay has sent their changes."""
        until("the last execution", lambda: not self.read("/v1/executions?status=running&limit=1")["executions"])
        page = {"cursor": self.output.cursor_file.read_text().strip()}
        while (
            (rest := self.read("/v1/changes:read", page))["changes"] or rest["has_more"] or rest["unavailable_shards"]
        ):
            until("a later cursor", lambda: self.output.cursor_file.read_text().strip() != page["cursor"])
            page["cursor"] = self.output.cursor_file.read_text().strip()
        return [json.loads(message.value() or b"") for message in self.changes.read()]


def run(sandbox: Sandbox, options: Namespace) -> dict[str, Any]:
    trial = Trial(sandbox, options.seed)
    kinds: list[Callable[[], None]] = [trial.kill_from_kafka, trial.kill_to_kafka, trial.kill_broker, trial.kill_leader]
    cycles = max(1, options.records // (RECORDS_PER_FAULT * len(kinds)))
    faults = [fault for _ in range(cycles) for fault in trial.random.sample(kinds, len(kinds))]
    backlogs = []
    for index, fault in enumerate(faults):
        numbers = range(options.records * index // len(faults), options.records * (index + 1) // len(faults))
        backlogs.append(trial.kill_during(numbers, fault))

    written = trial.written()
    executions = trial.executions()
    found = Counter(executions.values())
    distinct = {event["id"]: event for event in written}
    histories = statuses(distinct.values())
    counts = {
        "lost": sum(n not in found for n in range(options.records)),
        "repeated": sum(count > 1 for count in found.values()),
        "without_final_record": sum("COMPLETED" not in histories.get(execution, ()) for execution in executions),
        "unknown_in_output": len(histories.keys() - executions.keys()),
        # An execution that starts and ends in one commit has one change.
        "wrong_histories": sum(it not in (["RUNNING", "COMPLETED"], ["COMPLETED"]) for it in histories.values()),
        "unequal_copies": sum(event != distinct[event["id"]] for event in written),
        "stopped_partitions": sum(sum(relay.stopped().values()) for relay in trial.relays),
        "kills_without_backlog": sum(backlog == 0 for backlog in backlogs),
    }
    return {
        "records": options.records,
        "executions": found.total(),
        "final_records": sum(event["data"].get("status") == "COMPLETED" for event in distinct.values()),
        "output_records": len(written),
        "output_copies": len(written) - len(distinct),
        "kills": Counter(fault.__name__.removeprefix("kill_") for fault in faults),
        **counts,
        "missed": [f"{name} is {count}" for name, count in counts.items() if count],
    }
