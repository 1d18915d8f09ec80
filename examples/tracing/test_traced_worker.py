"""Checks the trace of one order on a real node. ORBIT_BIN names the binary; `ci/run-parts tracing` sets it."""

import os
from contextlib import closing

import pytest
from otlp_bridge import ZipkinSpan, bridge
from traced_order import ATTEMPTS, Processes, is_complete, start_order, start_shop

Trace = dict[str, ZipkinSpan]


@pytest.fixture(scope="module")
def trace(tmp_path_factory: pytest.TempPathFactory) -> Trace:
    """The spans that carry the order's trace id, by span id."""
    received: list[ZipkinSpan] = []
    with bridge(received.extend) as otlp, closing(Processes(tmp_path_factory.mktemp("shop"))) as processes:
        trace_id = start_order(processes, start_shop(processes, os.environ["ORBIT_BIN"], otlp))

        def complete_trace() -> Trace | None:
            spans = {span["id"]: span for span in received.copy() if span["traceId"] == trace_id}
            connected = all(span["parentId"] in (None, *spans) for span in spans.values())
            return spans if connected and is_complete([span["name"] for span in spans.values()]) else None

        return processes.wait_for("the root span, the worker's spans and all their parents", complete_trace)


def worker_spans(trace: Trace) -> list[ZipkinSpan]:
    spans = [span for span in trace.values() if span["localEndpoint"]["serviceName"] == "shop-worker"]
    return sorted(spans, key=lambda span: span["timestamp"])


def test_each_worker_span_is_a_child_of_its_own_attempt(trace: Trace) -> None:
    spans = worker_spans(trace)
    parents = [trace[span["parentId"]] for span in spans]
    assert [span["name"] for span in spans] == [f"process {task}" for task in ATTEMPTS]
    assert [span["name"] for span in parents] == [f"attempt {task}" for task in ATTEMPTS]
    assert {span["localEndpoint"]["serviceName"] for span in parents} == {"orbit"}
    assert len({span["id"] for span in parents}) == len(ATTEMPTS)


def test_the_workflow_is_the_only_root(trace: Trace) -> None:
    assert [span["name"] for span in trace.values() if span["parentId"] is None] == ["workflow order-fulfilment"]


def test_worker_and_node_mark_the_same_attempts_as_failed(trace: Trace) -> None:
    spans = worker_spans(trace)
    failed = [span for span in spans if "error" in span["tags"]]
    assert [span["name"] for span in failed] == ["process payments.charge", "process shipping.book"]
    assert [span for span in spans if "error" in trace[span["parentId"]]["tags"]] == failed
