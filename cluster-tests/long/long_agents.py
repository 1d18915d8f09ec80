"""Measures how an agent's stored bytes grow with its turns, for each adapter. See ci/long/agents."""

import argparse
import json
import random
import sys
import tempfile
from pathlib import Path
from typing import Any

from orbit_agents.programs import ADAPTERS, Program
from orbit_agents.provider import Provider, Script, Turn
from orbit_nodes.sandbox import Sandbox
from orbit_sdk import SyncClient, api

MAX_GROWTH = 2.2
# The bytes of each call's arguments, which its result repeats. They are random, so compression hides no copy.
TEXT_BYTES = 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--figures", type=Path, required=True)
    for name in ("--seed", "--turns"):
        parser.add_argument(name, type=int, required=True)
    options = parser.parse_args()
    figures: dict[str, Any] = {}
    for adapter in ADAPTERS:
        with tempfile.TemporaryDirectory(prefix="orbit-long-agents-") as directory, Sandbox(Path(directory)) as sandbox:
            program = Program(adapter, sandbox, sandbox.dev(cluster_shards=1), sandbox.serve(Provider()))
            program.start()
            short, long = (measure(program, turns, options.seed) for turns in (options.turns, 2 * options.turns))
        growth = {name: round(long[name] / short[name], 3) for name in ("stored_bytes", "history_bytes")}
        figures[adapter] = {"runs": [short, long], "growth": growth}
        print(adapter, json.dumps(figures[adapter]), flush=True)
    options.figures.write_text(json.dumps({"seeds": [options.seed], "figures": figures}))
    missed = [adapter for adapter, result in figures.items() if max(result["growth"].values()) > MAX_GROWTH]
    sys.exit(f"twice the turns take more than {MAX_GROWTH} times the bytes: {', '.join(missed)}" if missed else None)


def measure(program: Program, turns: int, seed: int) -> dict[str, Any]:
    """Runs an agent that calls one tool in each turn but the last."""
    id, generator = f"turns-{turns}", random.Random(seed)
    calls: list[Turn] = [[("lookUp", {"value": generator.randbytes(TEXT_BYTES // 2).hex()})] for _ in range(turns - 1)]
    script = program.provider.scripts[id] = Script([*calls, "done"])
    with SyncClient(program.node.address("grpc")) as client:
        before = stored_bytes(client)
        execution = client.start("travel", id, id=id)
        for update in execution.stream(omit_payloads=True):
            assert (update.event or {}).get("type") != "StepSuspended", update.event
        assert execution.result() == "done" and len(script.requests) == turns
        return {
            "turns": turns,
            "stored_bytes": stored_bytes(client) - before,
            "history_bytes": sum(len(json.dumps(event, separators=(",", ":"))) for event in execution.history()),
            "request_bytes": sum(len(json.dumps(request)) for request in script.requests),
        }


def stored_bytes(client: SyncClient) -> int:
    return sum(usage.stored_bytes for usage in client.stub.GetUsage(api.GetUsageRequest()).workflows)


if __name__ == "__main__":
    main()
