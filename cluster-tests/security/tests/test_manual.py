"""Runs the shell blocks of docs/security.md. Only the ports and the number of shards differ."""

import json
import re

from orbit_nodes.process import HOST, LISTENERS
from orbit_nodes.sandbox import ENVIRONMENT, ORBIT, ROOT, TIMEOUT


def follow(sandbox, heading, **env):
    section = (ROOT / "docs/security.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    script = "".join(re.findall(r"^```sh\n(.*?)^```", section, re.DOTALL | re.MULTILINE))
    script = "trap 'kill -9 $(jobs -p); wait' EXIT\n" + script.replace(f"{HOST}:74", f"{HOST}:{sandbox.port // 100}")
    (sandbox.directory / "orbit").symlink_to(ORBIT)
    env |= {f"ORBIT_{name.upper()}_LISTEN": f"{HOST}:{sandbox.port + at}" for at, name in enumerate(LISTENERS)}
    env |= {"ORBIT_ADDRESS": f"http://{HOST}:{sandbox.port}", "ORBIT_CLUSTER_SHARDS": "3"}
    env |= {"PATH": f"{sandbox.directory}:{ENVIRONMENT['PATH']}"}
    assert sandbox.spawn("shell", ["bash", "--norc", "-euo", "pipefail", "-c", script], env).wait(TIMEOUT) == 0
    return sandbox.log("shell")


def test_tokens(sandbox):
    assert '"count":1' in follow(sandbox, "Set up tokens")
    records = map(json.loads, (sandbox.directory / "audit.jsonl").read_text().splitlines())
    done = {(record["caller"], record["action"]) for record in records if record["outcome"] == "DONE"}
    assert done == {("client:shop", "deploy"), ("client:shop", "start")}


def test_certificates(sandbox):
    output = follow(sandbox, "Set up certificates")
    assert '"count":1' in output
    assert all(f'"name": "orbit-{number}"' in output for number in (1, 2, 3))


def test_oidc(sandbox, issuer):
    sandbox.write("id.token", issuer.token() + "\n")
    assert "LEADS SHARDS" in follow(sandbox, "Set up OIDC", ISSUER=issuer.url)
