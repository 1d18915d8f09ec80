"""OTLP collectors with scripted responses, and a proxy, on loopback."""

import gzip
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

import grpc
from cryptography import x509
from google.rpc import error_details_pb2, status_pb2
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as otlp
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2_grpc as otlp_grpc
from orbit_nodes.process import HOST


class Reply(NamedTuple):
    http: int = 200
    code: grpc.StatusCode = grpc.StatusCode.OK
    retry_after: int | None = None
    rejected: int = 0

    def message(self):
        partial = {"rejected_spans": self.rejected, "error_message": "span too old"} if self.rejected else None
        return otlp.ExportTraceServiceResponse(partial_success=partial)


class Export(NamedTuple):
    time: float
    request: otlp.ExportTraceServiceRequest
    headers: dict
    client: str | None


class Collector:
    """Records each export, and answers with the next of `replies`, or else with success."""

    def __init__(self, *replies):
        self.replies, self.exports = list(replies), []

    def receive(self, request, headers, certificate):
        client = certificate and certificate.subject.rfc4514_string()
        self.exports.append(Export(time.monotonic(), request, headers, client))
        return self.replies.pop(0) if self.replies else Reply()

    def serve(self, sandbox, protocol, port=0, certificate=None):
        """With a certificate, clients need one from the same CA. Returns the port."""
        return (self.serve_grpc if protocol == "grpc" else self.serve_http)(sandbox, port, certificate)

    def serve_http(self, sandbox, port, certificate):
        server = ThreadingHTTPServer((HOST, port), HttpHandler)
        server.collector = self
        if certificate:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificate.issuer.file)
            context.verify_mode, context.verify_flags = ssl.CERT_REQUIRED, ssl.VERIFY_DEFAULT
            context.load_cert_chain(certificate.file, certificate.key_file)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        return sandbox.serve(server).server_port

    def serve_grpc(self, sandbox, port, certificate):
        server, address = grpc.server(ThreadPoolExecutor(4)), f"{HOST}:{port}"
        otlp_grpc.add_TraceServiceServicer_to_server(self, server)
        if certificate:
            identity = (certificate.key_pem.encode(), certificate.pem.encode())
            credentials = grpc.ssl_server_credentials([identity], certificate.issuer.pem.encode(), True)
            port = server.add_secure_port(address, credentials)
        else:
            port = server.add_insecure_port(address)
        server.start()
        sandbox.callback(server.stop, None)
        return port

    def Export(self, request, context):
        pems = context.auth_context().get("x509_pem_cert")
        headers = dict(context.invocation_metadata())
        reply = self.receive(request, headers, pems and x509.load_pem_x509_certificate(pems[0]))
        if reply.retry_after is not None:
            status = status_pb2.Status(code=reply.code.value[0])
            status.details.add().Pack(error_details_pb2.RetryInfo(retry_delay={"seconds": reply.retry_after}))
            context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
        context.set_code(reply.code)
        return reply.message()


class HttpHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        body = gzip.decompress(body) if self.headers["content-encoding"] == "gzip" else body
        der = isinstance(self.connection, ssl.SSLSocket) and self.connection.getpeercert(binary_form=True)
        certificate = x509.load_der_x509_certificate(der) if der else None
        reply = self.server.collector.receive(
            otlp.ExportTraceServiceRequest.FromString(body), dict(self.headers), certificate
        )
        body = reply.message().SerializeToString()
        self.send_response(reply.http)
        if reply.retry_after is not None:
            self.send_header("retry-after", str(reply.retry_after))
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class ProxyHandler(BaseHTTPRequestHandler):
    """Tunnels to the requested port on loopback, whatever the host."""

    def do_CONNECT(self):
        self.server.tunnels.append((self.path, self.headers["proxy-authorization"]))
        with socket.create_connection((HOST, int(self.path.rsplit(":", 1)[1]))) as upstream:
            self.send_response(200)
            self.end_headers()
            threading.Thread(target=relay, args=(upstream, self.connection), daemon=True).start()
            relay(self.connection, upstream)


def relay(source, destination):
    with suppress(OSError):
        while data := source.recv(65_536):
            destination.sendall(data)


class Proxy(ThreadingHTTPServer):
    def __init__(self):
        super().__init__((HOST, 0), ProxyHandler)
        self.tunnels = []
