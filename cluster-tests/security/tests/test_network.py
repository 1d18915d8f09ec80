"""Slow name servers, load balancers and both address families."""

import json
import socket
import subprocess
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import grpc
import pytest
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ADMIN, TIMEOUT, request, until


def test_cluster_forms_with_slow_dns_and_reconnects_without_dns(sandbox):
    library = sandbox.directory / "slow_dns.so"
    subprocess.run(
        ["cc", "-std=gnu23", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("slow_dns.c")], check=True
    )
    first, second = sandbox.node(), sandbox.node()

    def start(node, **settings):
        advertise = f"{node.name}.test:{node.ports['peer']}"
        return node.start(peer_advertise=advertise, cluster_secret=ADMIN, **settings)

    def reaches_second():
        nodes = first.call("/v1/cluster").json().get("nodes", [])
        return [node["answers"] for node in nodes] == [True, True]

    slow = {"LD_PRELOAD": str(library)}
    start(first, env=slow).init()
    start(second, env=slow, cluster_seeds=f"{first.name}.test:{first.ports['peer']}").ready()
    until("a connection", reaches_second)
    first.await_log("DNS lookup is slow", "node-1.test")
    assert "\norbit_cluster_nodes 2\n" in first.call("/metrics", listener="health").text

    sandbox.write("dns-down", "")
    second.process.kill()
    first.await_log("DNS lookup", "Temporary failure", "using the last known address")
    start(second, env=slow)
    until("a new connection", reaches_second)


def test_health_checks_accept_any_host_and_other_requests_a_listed_one(sandbox):
    node = sandbox.dev(http_names="*.Apps.example,[fd00::7],orbit.example.")

    def status(path, host):
        with socket.create_connection((HOST, node.ports["http"]), TIMEOUT) as connection:
            connection.sendall(f"GET {path} HTTP/1.0\r\n{f'host: {host}' if host else 'accept: */*'}\r\n\r\n".encode())
            return int(connection.makefile().readline().split()[1])

    def grpc_status(method, host):
        options = [("grpc.default_authority", host), ("grpc.enable_http_proxy", 0)]
        with grpc.insecure_channel(node.address("grpc"), options) as channel:
            return channel.unary_unary(method).future(b"", timeout=TIMEOUT).code().name

    hosts = {"10.1.2.3:7400": True, "[fd00::8]": True, "a.apps.example": True, "orbit.example": True, "upstream": False}
    for host, is_listed in hosts.items():
        assert status("/v1/health", host) == 200
        assert grpc_status("/grpc.health.v1.Health/Check", host) == "OK"
        assert status("/v1/workflows", host) == (200 if is_listed else 403)
        listing = grpc_status("/orbit.api.v1.OrbitService/ListWorkflows", host)
        assert listing == ("OK" if is_listed else "PERMISSION_DENIED")
    assert (status("/v1/health", None), status("/v1/workflows", None)) == (200, 403)


def test_ipv6_wildcard_accepts_both_families(sandbox):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 loopback address")
    node = sandbox.node()
    node.start("dev", http_listen=f"[::]:{node.ports['http']}", auth_admin_token=ADMIN, audit_file="audit").ready()
    for host in (HOST, "::1"):
        with closing(HTTPConnection(host, node.ports["http"], TIMEOUT)) as connection:
            assert request(connection, "/v1/executions/none/cancel", {}, ADMIN).status == 404
    records = map(json.loads, (sandbox.directory / "audit").read_text().splitlines())
    assert [record["from"].rsplit(":", 1)[0] for record in records] == [HOST, "[::1]"]
