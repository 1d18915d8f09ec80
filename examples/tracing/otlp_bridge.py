"""An OTLP/HTTP receiver that converts spans to Zipkin's JSON format, for a Jaeger that predates OTLP."""

import json
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.common.v1.common_pb2 import AnyValue, KeyValue
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status

ZipkinSpan = dict[str, Any]


def to_text(value: AnyValue) -> str:
    field = value.WhichOneof("value")
    if field == "array_value":
        return ", ".join(map(to_text, value.array_value.values))
    return str(getattr(value, field)) if field else ""


def to_tags(attributes: Iterable[KeyValue]) -> dict[str, str]:
    return {attribute.key: to_text(attribute.value) for attribute in attributes}


def to_zipkin(span: Span, service: str) -> ZipkinSpan:
    """Converts one span. Zipkin has no status or links, so they become tags."""
    tags = to_tags(span.attributes)
    tags["span.kind"] = Span.SpanKind.Name(span.kind).removeprefix("SPAN_KIND_").lower()
    if span.status.code == Status.STATUS_CODE_ERROR:
        tags["error"] = span.status.message or "true"
    if span.links:
        tags["links"] = ", ".join(f"{link.trace_id.hex()}-{link.span_id.hex()}" for link in span.links)
    return {
        "traceId": span.trace_id.hex(),
        "id": span.span_id.hex(),
        "parentId": span.parent_span_id.hex() or None,
        "name": span.name,
        "localEndpoint": {"serviceName": service},
        "timestamp": span.start_time_unix_nano // 1000,
        "duration": max(1, (span.end_time_unix_nano - span.start_time_unix_nano) // 1000),
        "tags": tags,
        "annotations": [
            {
                "timestamp": event.time_unix_nano // 1000,
                "value": json.dumps({"event": event.name, **to_tags(event.attributes)}),
            }
            for event in span.events
        ],
    }


def decode(body: bytes) -> list[ZipkinSpan]:
    return [
        to_zipkin(span, to_tags(group.resource.attributes).get("service.name", "unknown"))
        for group in ExportTraceServiceRequest.FromString(body).resource_spans
        for scope in group.scope_spans
        for span in scope.spans
    ]


@contextmanager
def bridge(deliver: Callable[[list[ZipkinSpan]], object]) -> Iterator[str]:
    """Listens on a free loopback port, passes each batch to `deliver`, and yields the OTLP endpoint."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.send_response(self.export())
            self.send_header("content-type", "application/x-protobuf")
            self.send_header("content-length", "0")
            self.end_headers()

        def export(self) -> HTTPStatus:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            if self.path != "/v1/traces":
                return HTTPStatus.NOT_FOUND
            if self.headers.get_content_type() != "application/x-protobuf" or "content-encoding" in self.headers:
                return HTTPStatus.UNSUPPORTED_MEDIA_TYPE
            try:
                deliver(decode(body))
            except OSError:
                return HTTPStatus.BAD_GATEWAY
            return HTTPStatus.OK

        def log_message(self, format: str, *args: Any) -> None:
            """Disables the access log."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
