"""relay.py INPUTS COMMAND…: a `--worker` of `orbit test` that alternates between two processes of the command.

Each replay has a new id, so it runs in another process than the one before it. A history omits the inputs of inline
steps, so the relay writes them to the file INPUTS, as `{WORKFLOW: {"RUN STEP": INPUT}}`.
"""

import json
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import IO, Any


def main(file: str, *command: str) -> None:
    inputs: defaultdict[str, dict[str, Any]] = defaultdict(dict)
    tasks: dict[int, dict[str, Any]] = {}
    with ExitStack() as stack:
        workers = [_start(stack, command) for _ in range(2)]
        announcement, _ = (responses.readline() for _, responses in workers)
        _respond(announcement)
        for line in sys.stdin.buffer:
            message = json.loads(line)
            requests, responses = workers[message["id"] % 2]
            requests.write(line)
            if message["type"] == "drop":
                continue
            requests.flush()
            _respond(response := responses.readline())
            task = tasks[message["id"]] = message.get("task") or tasks[message["id"]]
            for entry in json.loads(response).get("entries", ()):
                if entry["action"] == "add" and entry.get("payload"):
                    key = f"{task['run']} {entry['step']}"
                    inputs[task["workflow_name"]].setdefault(key, json.loads(entry["payload"]))
        Path(file).write_text(json.dumps(inputs))


def _start(stack: ExitStack, command: tuple[str, ...]) -> tuple[IO[bytes], IO[bytes]]:
    worker = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    assert worker.stdin and worker.stdout
    return worker.stdin, worker.stdout


def _respond(line: bytes) -> None:
    if not line:
        sys.exit("relay: a worker has exited")
    sys.stdout.buffer.write(line)
    sys.stdout.buffer.flush()


if __name__ == "__main__":
    main(*sys.argv[1:])
