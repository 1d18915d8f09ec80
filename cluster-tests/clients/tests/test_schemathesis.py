import json
import os

from orbit_nodes.sandbox import ADMIN
from scenario import CLIENTS, TOOLS, WORKFLOW, run


def test_generated_requests_get_documented_responses(node, document, tmp_path):
    # schemathesis_hooks.py directs requests to these.
    assert node.call("/v1/workflows", json.loads(WORKFLOW.read_text()), ADMIN).status == 201
    for who in ("ann", "bob"):
        start = {"workflow": "greet", "execution_id": who, "input": {"who": who}}
        assert node.call("/v1/executions", start, ADMIN).status == 201
    command = [TOOLS / "schemathesis/bin/schemathesis", "--config-file", CLIENTS / "schemathesis.toml", "run", document]
    target = ["--url", f"http://{node.address()}", "--header", f"Authorization: Bearer {ADMIN}"]
    size = ["--seed", os.environ["SEED"], "--max-examples", os.environ["EXAMPLES"]]
    print(run(*command, *target, *size, cwd=tmp_path, env={"PYTHONPATH": str(CLIENTS / "tests")}))
    assert node.call("/v1/admin/check", {}, ADMIN).json()["findings_total"] == 0
