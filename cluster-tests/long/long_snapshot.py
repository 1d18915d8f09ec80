"""Nodes with an empty disk join a shard that holds much state; `ci/long/snapshot` builds orbit and calls this.

    long_snapshot.py --orbit BINARY --figures FILE [--mib 1024] [--replaced-mib 256]

`join`: two nodes hold the state, a third one begins while a load goes on. What it lacks comes as a snapshot, because the
log was purged. Bounded is what the transfer costs in memory at both ends; the rest is measured only.

`replace`: one of three nodes loses its disk, and another one takes its place for good.
"""

import argparse
import base64
import http.client
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from demo_stories import Failed, free_ports, wait_for

RSS_GROWTH_MAX_MIB = 256
LOG_MAX_MIB = 512
PAYLOAD_BYTES = 14_000
BASE64_BYTES = PAYLOAD_BYTES // 3 * 4
# More than a node keeps of its log behind a snapshot, and than it writes between two of them.
FILLED_MIN_MIB = 192
WRITERS = 32
# Nothing was done, or nobody knows: the same call again, with the same id, settles it.
AGAIN = (429, 503)
JOIN_MAX_S = 900
SAMPLE_S = 0.05
SEEDS = 1
WORKFLOW = """name: keeper
version: 1.0.0
description: Holds what it was given until somebody lets it go
input: {type: object, required: [held], properties: {held: {type: string}}}
signals: {go: {type: object}}
steps: [{id: held, await: {signal: go, timeout: 30d}}]
"""
MIB = 1 << 20


class Node:
    """An `orbit server`, with its log in a file."""

    def __init__(self, orbit: Path, home: Path, name: str, peers: dict[str, str]) -> None:
        self.name, self.home = name, home / name
        options = [f"--{part}-listen=127.0.0.1:0" for part in ("http", "grpc", "health")]
        options += [f"--peer-listen={peers[name]}", f"--cluster-seeds={','.join(peers.values())}", "--cluster-shards=1"]
        options += ["--node-name", name, "--data-dir", str(self.home), "--log-format", "json"]
        with open(home / f"{name}.log", "ab") as log:
            self.process = subprocess.Popen([orbit, "server", *options], stdout=log, stderr=log)
        self._log = home / f"{name}.log"

    @property
    def address(self) -> str | None:
        """host:port of its HTTP side, once it listens."""
        try:
            return json.loads((self.home / "addresses.json").read_text())["http"]
        except (OSError, ValueError):
            return None

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        """The answer; None when there is none, or it is an error."""
        if self.process.poll() is not None:
            raise Failed(f"{self.name} ended with {self.process.returncode}")
        try:
            connection = http.client.HTTPConnection(self.address or "", timeout=60)
            text, kind = (body, "application/yaml") if isinstance(body, str) else (json.dumps(body), "application/json")
            connection.request(method, path, None if body is None else text, {"content-type": kind})
            answer = connection.getresponse()
            content = answer.read()
            return json.loads(content) if answer.status < 300 else None
        except (OSError, ValueError, http.client.HTTPException):
            return None

    def shard(self) -> dict[str, Any]:
        """How the one shard stands here."""
        health = self.ask("GET", "/v1/health") or {"shards": []}
        return next(iter(health["shards"]), {"role": "unknown", "applied": 0})

    def rss_bytes(self) -> int:
        """What it has in memory now."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(next(line for line in status.splitlines() if line.startswith("VmRSS")).split()[1]) << 10

    def told(self, message: str) -> list[dict[str, Any]]:
        """Lines of its log with that message."""
        lines = [json.loads(line) for line in self._log.read_text().splitlines() if line.startswith("{")]
        return [line for line in lines if line.get("message") == message]

    def state_bytes(self) -> int:
        """How large the state is on its disk."""
        return sum(file.stat().st_size for kind in ("*.sst", "*.blob") for file in (self.home / "state").glob(kind))

    def log_bytes(self) -> int:
        """How large the log is on its disk."""
        files = [file for kind in ("*.sst", "*.blob", "*.log") for file in (self.home / "log").glob(kind)]
        return sum(file.stat().st_size for file in files)

    def end(self) -> None:
        """At once."""
        self.process.kill()
        self.process.wait()


class Memory:
    """Looks at what nodes have in memory until it is told to stop."""

    def __init__(self, nodes: list[Node]) -> None:
        self.first = {node.name: node.rss_bytes() for node in nodes}
        self.peak = dict(self.first)
        self._nodes, self._stop = nodes, threading.Event()
        self._thread = threading.Thread(target=self._look, daemon=True)
        self._thread.start()

    def _look(self) -> None:
        while not self._stop.wait(SAMPLE_S):
            for node in self._nodes:
                self.peak[node.name] = max(self.peak[node.name], node.rss_bytes())

    def stop(self) -> dict[str, int]:
        """By how much each has grown at most, in MiB."""
        self._stop.set()
        self._thread.join()
        return {name: (self.peak[name] - self.first[name]) // MIB for name in self.first}


class Load:
    """Starts small executions, one after the other, and notes when each was acknowledged."""

    def __init__(self, node: Node) -> None:
        self.acknowledged: list[float] = [time.monotonic()]
        self.failed = 0
        self._node, self._stop = node, threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        number = 0
        while not self._stop.is_set():
            number += 1
            if start(self._node, f"load-{number}", "x" * 100):
                self.acknowledged.append(time.monotonic())
            else:
                self.failed += 1

    def stop(self) -> None:
        """Waits for the last one."""
        self._stop.set()
        self._thread.join()


def payload(number: int) -> str:
    """Text that nothing compresses much, the same for the same number."""
    return base64.b64encode(random.Random(number).randbytes(PAYLOAD_BYTES)).decode()


def start(node: Node, name: str, held: str) -> Any:
    """Starts an execution that holds a text."""
    body = {"workflow": "keeper", "execution_id": name, "input": {"held": held}}
    return node.ask("POST", "/v1/executions", body)


def fill(node: Node, mib: int) -> int:
    """Starts executions until they hold so much, and more than the log keeps; how many there are."""
    count = max(mib, FILLED_MIN_MIB) * MIB // BASE64_BYTES
    began = time.monotonic()

    def write(writer: int) -> None:
        connection = http.client.HTTPConnection(node.address or "", timeout=60)
        for number in range(writer, count, WRITERS):
            body = {"workflow": "keeper", "execution_id": f"kept-{number}", "input": {"held": payload(number)}}
            while True:
                connection.request("POST", "/v1/executions", json.dumps(body), {"content-type": "application/json"})
                answer = connection.getresponse()
                told = answer.read().decode()
                if answer.status not in AGAIN:
                    break
                print(f"  start {number} is repeated: {told}", flush=True)
            if answer.status not in (200, 201, 409):
                raise Failed(f"start {number} answers {answer.status}: {told}")
            if number % 10_000 == 0:
                print(f"  {number} of {count} after {time.monotonic() - began:.0f} s", flush=True)

    with ThreadPoolExecutor(WRITERS) as writers:
        list(writers.map(write, range(WRITERS)))
    return count


def gap_ms(times: list[float], since: float, until: float) -> int:
    """The longest time without an acknowledgement that touches a stretch of time."""
    gaps = [later - sooner for sooner, later in zip(times, times[1:], strict=False) if later > since and sooner < until]
    return round(max(gaps, default=0) * 1000)


def same_texts(node: Node, count: int) -> bool:
    """Whether a node tells of some executions what they were given."""
    asked = random.Random(count).sample(range(count), 50)
    held = {number: (node.ask("GET", f"/v1/executions/kept-{number}") or {}).get("input") for number in asked}
    return all(told == {"held": payload(number)} for number, told in held.items())


def settled(nodes: list[Node]) -> Callable[[], Node | None]:
    """Asks who leads, once all are members and have caught up."""

    def look() -> Node | None:
        shards = [node.shard() for node in nodes]
        members = (nodes[0].ask("GET", "/v1/cluster") or {"nodes": []})["nodes"]
        leaders = [node for node, shard in zip(nodes, shards, strict=True) if shard["role"] == "leader"]
        whole = len(members) == len(nodes) and len({shard["applied"] for shard in shards}) == 1
        return leaders[0] if whole and leaders else None

    return look


class Cluster:
    """Nodes that become one cluster of one shard, and those that join it."""

    def __init__(self, orbit: Path, home: Path, names: list[str], nodes: list[Node]) -> None:
        self._peers = {name: f"127.0.0.1:{port}" for name, port in zip(names, free_ports(len(names)), strict=True)}
        self._orbit, self._home, self._all = orbit, home, nodes
        home.mkdir()

    def start(self, name: str) -> Node:
        """Begins with an empty disk."""
        node = Node(self._orbit, self._home, name, self._peers)
        self._all.append(node)
        return node

    def filled(self, names: list[str], mib: int) -> tuple[list[Node], Node, int]:
        """Nodes that hold so much; who leads them, and how many executions that is."""
        nodes = [self.start(name) for name in names]
        wait_for("a cluster", lambda: nodes[0].address and nodes[0].ask("POST", "/v1/cluster/init", {}))
        leader = wait_for(f"{len(nodes)} nodes", settled(nodes))
        wait_for("the workflow", lambda: leader.ask("POST", "/v1/workflows", WORKFLOW))
        count = fill(leader, mib)
        return nodes, wait_for("nodes that hold the same", settled(nodes)), count


def arrived(node: Node) -> dict[str, Any]:
    """What came to a node as snapshots of its shard and of what stands above it."""
    installed = node.told("installed a snapshot")
    return {
        "snapshot_mib": sum(line["bytes"] for line in installed) // MIB, "snapshots": len(installed),
        "arrived_in_vain": len(node.told("failed to install a snapshot")),
    }  # fmt: skip


def measure_join(orbit: Path, home: Path, mib: int, nodes: list[Node]) -> dict[str, Any]:
    """Fills two nodes, lets a third one join under load, and says what that took."""
    cluster = Cluster(orbit, home, ["orbit-1", "orbit-2", "orbit-3"], nodes)
    _, leader, count = cluster.filled(["orbit-1", "orbit-2"], mib)
    held_applied, state_mib, log_mib = leader.shard()["applied"], leader.state_bytes() // MIB, leader.log_bytes() // MIB
    gap_before_ms = quiet_gap_ms(leader)
    print(f"{count} executions, {state_mib} MiB of state, {log_mib} of log, entry {held_applied}; one joins", flush=True)

    load = Load(leader)
    began = time.monotonic()
    joiner = cluster.start("orbit-3")
    memory = Memory([leader, joiner])
    while joiner.shard()["applied"] < held_applied and time.monotonic() < began + JOIN_MAX_S:
        time.sleep(SAMPLE_S)
    ended = time.monotonic()
    growth = memory.stop()
    load.stop()
    came, seconds = arrived(joiner), ended - began
    return {
        "state_mib": state_mib, "log_mib": log_mib, "log_max_mib": LOG_MAX_MIB, "executions": count, **came,
        "seconds": round(seconds, 1), "mib_per_s": round(came["snapshot_mib"] / seconds, 1),
        "sender_rss_growth_mib": growth[leader.name], "receiver_rss_growth_mib": growth[joiner.name],
        "rss_growth_max_mib": RSS_GROWTH_MAX_MIB,
        "commits_meanwhile": sum(began < at < ended for at in load.acknowledged), "refused_meanwhile": load.failed,
        "largest_gap_ms": gap_ms(load.acknowledged, began, ended), "gap_before_ms": gap_before_ms,
        "whole": joiner.shard()["applied"] >= held_applied and same_texts(joiner, count),
    }  # fmt: skip


def number_of(node: Node, name: str) -> int | None:
    """The number of a member, as a node knows it."""
    members = (node.ask("GET", "/v1/cluster") or {"nodes": []})["nodes"]
    return next((member["id"] for member in members if member["name"] == name), None)


def measure_replacement(orbit: Path, home: Path, mib: int, nodes: list[Node]) -> dict[str, Any]:
    """Fills three nodes, takes the disk of one, and says how long another one needs to vote in its place."""
    names = ["orbit-1", "orbit-2", "orbit-3"]
    cluster = Cluster(orbit, home, [*names, "orbit-4"], nodes)
    three, leader, count = cluster.filled(names, mib)
    state_mib = leader.state_bytes() // MIB
    lost = next(node for node in three if node is not leader)
    number = number_of(leader, lost.name)
    lost.end()
    shutil.rmtree(lost.home)
    print(f"{count} executions, {state_mib} MiB of state; {lost.name} is lost, another one begins", flush=True)

    began = time.monotonic()
    fresh = cluster.start("orbit-4")
    wait_for("it to join", lambda: number_of(leader, fresh.name))
    joined = time.monotonic()
    # Answered once no group counts on the lost one any more and the new one votes in its place.
    leave = {"node_id": number, "lost": True}
    while not leader.ask("POST", "/v1/cluster/leave", leave) and time.monotonic() < began + JOIN_MAX_S:
        time.sleep(SAMPLE_S)
    seconds, came = time.monotonic() - began, arrived(fresh)
    wait_for("three nodes that hold the same", settled([node for node in [*three, fresh] if node is not lost]))
    return {
        "state_mib": state_mib, "executions": count, **came, "seconds_to_join": round(joined - began, 1),
        "seconds_to_vote": round(seconds, 1), "mib_per_s": round(came["snapshot_mib"] / seconds, 1),
        "whole": same_texts(fresh, count) and number_of(leader, lost.name) is None,
    }  # fmt: skip


def quiet_gap_ms(leader: Node) -> int:
    """The longest gap of the same load without a transfer, to compare with."""
    load, began = Load(leader), time.monotonic()
    time.sleep(3)
    load.stop()
    return gap_ms(load.acknowledged, began, time.monotonic())


def faults(figures: dict[str, Any], mib: int) -> list[str]:
    """What must not be. None of it depends on how fast this machine is."""
    found = []
    if not figures["whole"]:
        found.append("the new node does not hold what the others hold")
    if figures["snapshot_mib"] < mib:
        found.append(f"no snapshot of {mib} MiB was sent")
    if "log_mib" not in figures:
        return found
    if figures["log_mib"] > LOG_MAX_MIB:
        found.append(f"the log is larger than {LOG_MAX_MIB} MiB")
    for who in ("sender", "receiver"):
        if figures[f"{who}_rss_growth_mib"] > RSS_GROWTH_MAX_MIB:
            found.append(f"the {who} grew by more than {RSS_GROWTH_MAX_MIB} MiB")
    if not figures["commits_meanwhile"]:
        found.append("the shard stood still while the snapshot was sent")
    return found


def main() -> int:
    """Reads the command line."""
    parser = argparse.ArgumentParser(description="a snapshot sent to a node that joins")
    parser.add_argument("--orbit", type=Path, required=True)
    parser.add_argument("--figures", type=Path, required=True)
    parser.add_argument("--mib", type=int, default=1024)
    parser.add_argument("--replaced-mib", type=int, default=256)
    options = parser.parse_args()
    os.environ["no_proxy"] = "127.0.0.1"
    home, found, figures = Path(tempfile.mkdtemp(prefix="orbit-snapshot-")), [], {}
    parts = {"join": (measure_join, options.mib), "replace": (measure_replacement, options.replaced_mib)}
    for part, (measure, mib) in parts.items():
        nodes: list[Node] = []
        try:
            figures[part] = measure(options.orbit, home / part, mib, nodes)
        finally:
            for node in nodes:
                node.end()
        print(json.dumps({part: figures[part]}, indent=2), flush=True)
        found += [f"{part}: {fault}" for fault in faults(figures[part], mib)]
    options.figures.write_text(json.dumps({"seeds": SEEDS, "figures": figures}))
    for fault in found:
        print(f"snapshot: {fault}; logs are in {home}", file=sys.stderr)
    if not found:
        shutil.rmtree(home)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
