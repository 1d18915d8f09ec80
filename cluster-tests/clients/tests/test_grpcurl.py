"""Plain grpcurl, which knows the API only through reflection."""

import base64
import json

from orbit_nodes.sandbox import ADMIN
from scenario import WORKFLOW, run

# Beyond the precision of a double, and not ASCII.
OUTPUT = '{"n":9007199254740993,"text":"grüß"}'


def grpcurl(node, method, status=0, **request):
    options = ["-plaintext", "-H", f"authorization: Bearer {ADMIN}", "-d", json.dumps(request)]
    return run("grpcurl", *options, node.address("grpc"), method, status=status)


def test_payloads_are_json_text_in_the_json_packages(node):
    def client(method, **request):
        return json.loads(grpcurl(node, f"orbit.api.v1.json.{method}", **request))

    def worker(method, **request):
        return json.loads(grpcurl(node, f"orbit.worker.v1.json.WorkerService/{method}", **request))

    client("OrbitService/RegisterWorkflows", source=WORKFLOW.read_text(), format="json")
    client("OrbitService/StartExecution", workflow="greet", execution_id="ann", input='{"who": "ann"}')
    client("OrbitService/SignalExecution", execution_id="ann", signal="go", payload='{"word": "hello"}')
    assert client("OrbitService/QueryExecution", execution_id="ann", query="who")["value"] == '"ann"'
    listed = client("OrbitService/ListExecutions", attributes={"who": "ann"})["executions"]
    assert json.loads(listed[0]["attributes"]) == {"who": "ann"}

    hello = {"worker_id": "w", "runtime": "shell", "contracts": [{"task_name": "greet", "contract_version": "1.0.0"}]}
    [task] = worker("Poll", worker_session_id=worker("Register", **hello)["workerSessionId"])["tasks"]
    assert json.loads(task["input"]) == {"who": "ann", "word": "hello"}
    assert worker("Complete", token=task["token"], output=OUTPUT)["accepted"]

    assert json.loads(client("OrbitService/WaitExecution", execution_id="ann")["state"])["status"] == "COMPLETED"
    assert client("PayloadService/GetOutput", execution_id="ann")["payload"] == OUTPUT
    original = json.loads(grpcurl(node, "orbit.api.v1.PayloadService/GetOutput", execution_id="ann"))
    assert base64.b64decode(original["payload"]).decode() == OUTPUT
    assert '"welcome"' in grpcurl(node, "orbit.worker.v1.json.WorkerService/Work", hello=hello)


def test_errors_show_their_details(node):
    # grpcurl exits with 64 plus the status code.
    error = grpcurl(node, "orbit.api.v1.OrbitService/GetExecution", status=64 + 5, execution_id="none")
    assert '"reason": "NOT_FOUND"' in error and '"domain": "orbit"' in error, error
    error = grpcurl(node, "orbit.api.v1.json.OrbitService/StartExecution", status=64 + 3, workflow="a", input="{")
    assert "`input` is not valid JSON" in error and '"reason": "INVALID_REQUEST"' in error, error
    options = ["-plaintext", "-H", f"authorization: Bearer {ADMIN}", node.address("grpc")]
    assert "retry_delay" in run("grpcurl", *options, "describe", "google.rpc.RetryInfo")
