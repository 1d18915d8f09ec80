"""Runs tools, and the scenario that every generated client implements.

A client deploys greet.json and starts the executions `ann` and `bob`. It signals and queries `ann`, completes its task
as a worker and waits for the result. It finds `bob` by attribute and cancels it without a body. It also reads an empty
poll and an error. Its arguments are the node's URL, the token and the path of greet.json.
"""

import os
import subprocess
from pathlib import Path

from orbit_nodes.sandbox import ADMIN

CLIENTS = Path(__file__).parents[1]
TOOLS = Path(os.environ["ORBIT_CLIENTS"])
WORKFLOW = CLIENTS / "greet.json"


def run(*command, cwd=None, env=None, status=0):
    """Everything that the command prints."""
    environment = os.environ | {"NO_PROXY": "127.0.0.1", "no_proxy": "127.0.0.1"} | (env or {})
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    result = subprocess.run(command, cwd=cwd, env=environment, timeout=1800, check=False, **output)
    assert result.returncode == status, result.stdout[-20_000:]
    return result.stdout


def drive(node, *client, **options):
    run(*client, f"http://{node.address()}", ADMIN, WORKFLOW, **options)
    ann, bob = (node.call(f"/v1/executions/{name}", token=ADMIN).json() for name in ("ann", "bob"))
    assert (ann["status"], ann["output"], bob["status"]) == ("COMPLETED", {"text": "hello ann"}, "CANCELLED")
