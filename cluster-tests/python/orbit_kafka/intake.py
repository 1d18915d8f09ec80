"""A workflow with its webhook, and the relays that feed it from a topic."""

from typing import Any, Self

from orbit_nodes.relay import RELAY, RelayProcess
from orbit_nodes.sandbox import Node, Sandbox, until

from .topic import Topic

SECRET = "whsec_dGhlIHNlY3JldCBvZiB0aGUgdGVzdHMsIDMyIEIuISE="
# It waits for ever, and keeps each signal `event` in its history.
WORKFLOW = {
    "version": "1.0.0",
    "signals": {"event": {}, "end": {}},
    "steps": [{"id": "end", "await": {"signal": "end"}}],
}


class Webhook:
    """The workflow has the same name. Without `execution_id`, only the delivery id prevents a second execution."""

    def __init__(self, node: Node, name: str) -> None:
        self.node = node
        self.name = name
        self.url = f"http://{node.address()}/hooks/{name}"

    def deploy(self, document: dict[str, Any]) -> None:
        self._call("/v1/workflows", WORKFLOW | {"name": self.name} | document)

    def create(self, document: dict[str, Any] | None = None, **settings: str) -> Self:
        self.deploy(document or {})
        settings["workflow"] = self.name
        self._call("/v1/webhooks", {"name": self.name, "secret": SECRET, "settings": settings})
        return self

    def count(self) -> int:
        return int(self._call(f"/v1/executions:count?workflow={self.name}")["count"])

    def inputs(self) -> list[Any]:
        executions = self._call(f"/v1/executions?workflow={self.name}&limit=1000")["executions"]
        return [self._call(f"/v1/executions/{execution['execution_id']}/input") for execution in executions]

    def signals(self, execution: str) -> list[Any]:
        events = self._call(f"/v1/executions/{execution}/history?limit=1000")["events"]
        return [event["payload"] for event in events if event["type"] == "SignalReceived"]

    def _call(self, path: str, body: object = None) -> Any:
        response = self.node.call(path, body)
        assert response.status < 300, response.text
        return response.json()


class Relay(RelayProcess):
    """Its group has the name of the topic. A later flag overrides an earlier one."""

    def __init__(self, sandbox: Sandbox, topic: Topic, url: str, *flags: str, index: int = 0) -> None:
        self.secret_file = sandbox.write("secret", SECRET + "\n")
        source = [f"--brokers={topic.broker.address}", f"--topic={topic.name}", f"--group={topic.name}"]
        target = [f"--webhook={url}", f"--secret-file={self.secret_file}"]
        super().__init__(sandbox, [str(RELAY), "from-kafka", *source, *target, *flags], index)

    def records(self) -> dict[str, int]:
        """The counts by result, without zeros."""
        return self._labelled("records_total")

    def stopped(self) -> dict[str, int]:
        """The stopped partitions by reason, without zeros."""
        return self._labelled("stopped_partitions")

    def await_partitions(self, count: int) -> Self:
        until(f"{self.name} to have {count} partitions", lambda: self.metrics()["assigned_partitions"] == count)
        return self
