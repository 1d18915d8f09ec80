"""Export of traces over HTTP and gRPC to collectors that fail, throttle, reject, need TLS or are behind a proxy."""

import base64
import re

import pytest
from collectors import Collector, Proxy, Reply
from grpc import StatusCode
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import until

WORKFLOW = {"name": "copy", "version": "1.0.0", "steps": [{"id": "copy", "compute": "input"}]}
SPANS = 2
pytestmark = pytest.mark.parametrize("protocol", ["http/protobuf", "grpc"])


def start(sandbox, protocol, endpoint, env=None, **settings):
    env = {"OTEL_BSP_SCHEDULE_DELAY": "20"} | (env or {})
    otlp = {"otlp_endpoint": endpoint, "otlp_protocol": protocol, "otlp_signals": "traces", "otlp_node_sample_ratio": 0}
    node = sandbox.dev(env=env, **otlp, **settings)
    assert node.call("/v1/workflows", WORKFLOW).status == 201
    return node


def counts(node):
    """The numbers of exported spans, and of dropped ones by reason, without zeros."""
    pattern = r'^orbit_otlp_\w+_spans_total(?:\{reason="(\w+)"\})? ([1-9]\d*)$'
    found = re.findall(pattern, node.call("/metrics", listener="health").text, re.MULTILINE)
    return {reason or "exported": int(count) for reason, count in found}


def begin(node):
    assert node.call("/v1/executions", {"workflow": "copy", "input": {}}).status == 201


def run(node):
    """Runs an execution, and waits until its spans are exported or dropped."""
    before = sum(counts(node).values())
    begin(node)
    until("the spans to be counted", lambda: sum(counts(node).values()) == before + SPANS)


def test_spans_outlast_an_outage(sandbox, protocol):
    port = sandbox.port + 90
    node = start(sandbox, protocol, f"http://{HOST}:{port}")
    begin(node)
    node.await_log("OTLP export failed; retrying for 300s", "refused")
    failures = [Reply(502, StatusCode.UNAVAILABLE), Reply(504, StatusCode.ABORTED), Reply(503, StatusCode.UNAVAILABLE)]
    collector = Collector(*failures)
    collector.serve(sandbox, protocol, port)
    until("the spans", lambda: counts(node) == {"exported": SPANS})
    assert [export.request for export in collector.exports] == [collector.exports[0].request] * 4
    assert node.log().count("OTLP export failed") == node.log().count("has recovered") == 1


def test_retry_waits_as_long_as_the_collector_asks(sandbox, protocol):
    collector = Collector(Reply(429, StatusCode.RESOURCE_EXHAUSTED, retry_after=2))
    node = start(sandbox, protocol, f"http://{HOST}:{collector.serve(sandbox, protocol)}")
    run(node)
    first, second = collector.exports
    assert second.time - first.time >= 2 and counts(node) == {"exported": SPANS}


def test_permanent_failure_and_a_delay_past_the_limit_are_not_retried(sandbox, protocol):
    replies = [
        Reply(400, StatusCode.INVALID_ARGUMENT),
        Reply(500, StatusCode.RESOURCE_EXHAUSTED),
        Reply(503, StatusCode.UNAVAILABLE, retry_after=3600),
    ]
    collector = Collector(*replies)
    node = start(sandbox, protocol, f"http://{HOST}:{collector.serve(sandbox, protocol)}")
    for _ in replies:
        run(node)
    assert len(collector.exports) == 3 and counts(node) == {"export_failed": 3 * SPANS}


def test_rejected_spans_are_counted_and_logged_once(sandbox, protocol):
    collector = Collector(Reply(rejected=1), Reply(rejected=1000))
    node = start(sandbox, protocol, f"http://{HOST}:{collector.serve(sandbox, protocol)}")
    run(node)
    run(node)
    assert len(collector.exports) == 2 and counts(node) == {"exported": 1, "rejected": 3}
    assert node.log().count("span too old") == 1


def test_invalid_variable_is_ignored_and_valid_ones_apply(sandbox, protocol):
    collector = Collector()
    env = {
        "OTEL_EXPORTER_OTLP_TIMEOUT": "10s",
        "OTEL_EXPORTER_OTLP_COMPRESSION": "GZIP",
        "OTEL_EXPORTER_OTLP_TRACES_HEADERS": "",
        "OTEL_EXPORTER_OTLP_HEADERS": "authorization=Basic%20a+b==",
        "OTEL_RESOURCE_ATTRIBUTES": "team=pay%2C%20ship,service.name=other",
        "OTEL_SERVICE_NAME": "billing",
        "OTEL_BSP_MAX_EXPORT_BATCH_SIZE": "1",
    }
    node = start(sandbox, protocol, f"http://{HOST}:{collector.serve(sandbox, protocol)}", env)
    run(node)
    node.await_log("ignoring an invalid OTLP setting", "OTEL_EXPORTER_OTLP_TIMEOUT", "milliseconds")
    export, _ = collector.exports
    assert export.headers["authorization"] == "Basic a+b=="
    assert protocol == "grpc" or export.headers["content-encoding"] == "gzip"
    attributes = {pair.key: pair.value.string_value for pair in export.request.resource_spans[0].resource.attributes}
    assert (attributes["team"], attributes["service.name"]) == ("pay, ship", "billing")


def client_files(sandbox, certificate):
    file = str(sandbox.write("client.pem", certificate.pem + certificate.key_pem))
    return {"OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE": file, "OTEL_EXPORTER_OTLP_CLIENT_KEY": file}


def test_ca_client_certificate_and_headers_reload(sandbox, protocol, ca, other_ca):
    collector = Collector()
    endpoint = f"https://{HOST}:{collector.serve(sandbox, protocol, certificate=ca.issue())}"
    files = {"otlp_ca": sandbox.write("ca.pem", other_ca.pem), "otlp_headers_file": sandbox.write("headers", "key=1")}
    node = start(sandbox, protocol, endpoint, client_files(sandbox, ca.issue("old")), **files)
    begin(node)
    node.await_log("OTLP export failed", "UnknownIssuer")
    sandbox.write("ca.pem", ca.pem)
    until("the spans", lambda: counts(node) == {"exported": SPANS})
    client_files(sandbox, ca.issue("renewed"))
    node.await_log("reloaded the OTLP files", count=2)
    sandbox.write("headers", "key=2")
    node.await_log("reloaded the OTLP files", count=3)
    run(node)
    seen = [(export.client, export.headers["key"]) for export in collector.exports]
    assert seen == [("CN=old", "1"), ("CN=renewed", "2")]


def test_https_proxy_is_used_except_for_loopback(sandbox, protocol, ca):
    proxy, port = sandbox.serve(Proxy()), Collector().serve(sandbox, protocol, certificate=ca.issue("collector.test"))
    env = client_files(sandbox, ca.issue()) | {"HTTPS_PROXY": f"http://ann:p%40ss@{HOST}:{proxy.server_port}"}
    for host in ("collector.test", HOST):
        node = start(sandbox, protocol, f"https://{host}:{port}", env, otlp_ca=ca.file)
        run(node)
        assert counts(node) == {"exported": SPANS}
    assert set(proxy.tunnels) == {(f"collector.test:{port}", "Basic " + base64.b64encode(b"ann:p@ss").decode())}
