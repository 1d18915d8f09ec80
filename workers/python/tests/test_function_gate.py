"""The order in which the entries of a durable function leave the worker."""

from collections import deque

from orbit_sdk._functions import gate
from orbit_sdk._functions.loop import Scope
from orbit_sdk._functions.step import Request
from orbit_sdk._gen import worker_pb2 as pb


def test_cancel_of_a_replaced_loser_precedes_the_wait_that_replaces_it(monkeypatch):
    def add(name):
        request = Request(Scope("main"), name, f"main.{name}@1", {"kind": "await", "target": "go"})
        return gate.Pending(pb.FunctionEntry(action="add", step=request.key), request=request)

    monkeypatch.setattr(gate, "is_competing", lambda wait: wait.name == "loser")
    outbox = deque()
    sender = gate.Gate(outbox, lambda _: False)
    sender.has_responses = True
    entries = [add("loser"), gate.Pending(pb.FunctionEntry(action="cancel", step="main.loser@1")), add("next")]
    sender.send(entries)
    assert list(outbox) == [it.entry for it in entries]
