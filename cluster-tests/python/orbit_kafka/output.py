"""A workflow whose executions make changes, and the relays that read the change feed."""

from collections.abc import Iterable
from typing import Any, Self

from orbit_nodes.relay import RELAY, RelayProcess
from orbit_nodes.sandbox import Node, Sandbox, until

from .intake import SECRET
from .topic import Topic

Event = dict[str, Any]
# Each execution is RUNNING until its signal, and then COMPLETED.
WORKFLOW = {"version": "1.0.0", "signals": {"end": {}}, "steps": [{"id": "end", "await": {"signal": "end"}}]}


class Workflow:
    def __init__(self, node: Node, name: str) -> None:
        self.node = node
        self.name = name
        self._post("/v1/workflows", WORKFLOW | {"name": name})

    def start(self, suffix: object) -> str:
        execution = f"{self.name}-{suffix}"
        self._post("/v1/executions", {"workflow": self.name, "execution_id": execution})
        return execution

    def complete(self, suffix: object) -> str:
        execution = self.start(suffix)
        self._post(f"/v1/executions/{execution}/signals/end", {})
        assert self.node.call(f"/v1/executions/{execution}/wait?timeout_ms=30000").json()["status"] == "COMPLETED"
        return execution

    def changes(self) -> list[dict[str, Any]]:
        """The first page of the workflow's changes, from the node itself."""
        request = {"start": "oldest", "workflows": [self.name], "limit": 1000}
        return list(self._post("/v1/changes:read", request)["changes"])

    def _post(self, path: str, body: object) -> Any:
        response = self.node.call(path, body)
        assert response.status < 300, response.text
        return response.json()


def statuses(events: Iterable[Event]) -> dict[str, list[str]]:
    """The statuses of each execution, in the order of the events."""
    found: dict[str, list[str]] = {}
    for event in events:
        found.setdefault(event["subject"], []).append(event["data"].get("status"))
    return found


class Output(RelayProcess):
    """Writes to a topic, or posts to a URL. A later flag overrides an earlier one, except for a filter."""

    def __init__(self, sandbox: Sandbox, node: Node, target: Topic | str, *flags: str, index: int = 0) -> None:
        self.cursor_file = sandbox.directory / f"cursor-{index}"
        if isinstance(target, Topic):
            command = ["to-kafka", f"--brokers={target.broker.address}", f"--topic={target.name}"]
        else:
            command = ["to-webhook", f"--url={target}", f"--secret-file={sandbox.write('secret', SECRET)}"]
        source = [f"--address=http://{node.address()}", f"--cursor-file={self.cursor_file}"]
        super().__init__(sandbox, [str(RELAY), *command, *source, *flags], index)

    def ready(self) -> Self:
        until(f"{self.name} to be ready", lambda: self.get("/readyz").status == 200)
        return self

    def changes(self) -> dict[str, int]:
        """The attempts by result, without zeros."""
        return self._labelled("changes_total")

    def await_count(self, count: int, result: str = "sent") -> None:
        until(f"{count} changes with the result {result}", lambda: self.changes().get(result, 0) >= count)
