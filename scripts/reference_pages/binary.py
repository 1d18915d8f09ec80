"""Runs `orbit` without the caller's environment and terminal, which would change its output."""

import json
import os
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

# The library path is for a binary that links RocksDB dynamically.
ENVIRONMENT = {name: value for name, value in os.environ.items() if name == "LD_LIBRARY_PATH"}
TIMEOUT_S = 60


def command_tree(orbit: Path) -> Any:
    """All commands and their options."""
    return json.loads(subprocess.check_output([orbit, "__tree"], env=ENVIRONMENT, timeout=TIMEOUT_S))


def openapi_document(orbit: Path) -> Any:
    """Fetches the document from a temporary node."""
    listeners = [f"--{name}-listen=127.0.0.1:0" for name in ("http", "grpc", "peer", "health")]
    client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with tempfile.TemporaryDirectory() as data, tempfile.TemporaryFile("w+", encoding="utf-8") as log:
        command = [str(orbit), "dev", f"--data-dir={data}", "--cluster-shards=1", *listeners]
        node = subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while node.poll() is None and time.monotonic() < deadline:
                try:
                    address = json.loads(Path(data, "addresses.json").read_bytes())["http"]
                    with client.open(f"http://{address}/v1/openapi.json", timeout=TIMEOUT_S) as response:
                        return json.load(response)
                except OSError, ValueError:
                    time.sleep(0.1)
        finally:
            node.kill()
            node.wait()
        log.seek(0)
        raise RuntimeError(f"the node served no OpenAPI document; its log follows\n{log.read()}")
