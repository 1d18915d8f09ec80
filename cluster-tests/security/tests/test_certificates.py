import re
import sys

import pytest
from orbit_nodes.process import flags
from orbit_nodes.sandbox import (
    ADMIN,
    DISCONNECTED,
    ECHO,
    REGISTRATION,
    ROOT,
    TIMEOUT,
    WORKER,
    orbit,
    receive,
    request,
    send,
    until,
)
from pki import MALFORMED, PEER_NAME

CALLERS = 'admin = [{id = "ops", client_cert = "ops"}]\nworker = [{id = "w", client_cert = "w", tasks = ["*"]}]'
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


@pytest.fixture
def node(sandbox, ca):
    return sandbox.dev(
        **ca.install(),
        auth_admin_token=ADMIN,
        auth_worker_token=WORKER,
        auth_callers_file=sandbox.write("callers.toml", CALLERS),
        auth_client_ca=sandbox.write("client-ca.pem", ca.pem),
    )


@pytest.fixture
def invalid(ca, other_ca):
    """Node certificates, by the cause that the log must give."""
    malformed, mismatched = ca.issue(), ca.issue()
    malformed.pem, mismatched.key_pem = MALFORMED, ca.key_pem
    return {
        "not a usable key": mismatched,
        "not a valid certificate": malformed,
        "has expired": ca.issue(days=-1),
        "UnknownIssuer": other_ca.issue(),
        "not valid for name": ca.issue("other-name"),
    }


def served(node, ca, listener="http"):
    with node.connect(ca.client(ca.issue()), listener) as connection:
        return connection.sock.getpeercert(binary_form=True)


def test_a_node_does_not_start_with_an_invalid_certificate(sandbox, ca, invalid):
    for cause, certificate in invalid.items():
        node = sandbox.node().start(**ca.install(certificate))
        assert node.process.wait(TIMEOUT) == 2
        assert cause in node.log() and "node.pem" in node.log()


def test_an_invalid_certificate_is_not_reloaded(node, ca, invalid):
    before = served(node, ca)
    for cause, certificate in invalid.items():
        ca.install(certificate)
        node.await_log("cannot reload the certificates", cause)
        assert served(node, ca) == before


def test_a_reload_keeps_open_connections(node, ca):
    with node.connect(ca.client(ca.issue("ops"))) as connection:
        assert request(connection).status == 200
        renewed = ca.issue()
        ca.install(renewed)
        node.await_log("reloaded the certificates")
        assert {served(node, ca, listener) for listener in ("http", "grpc", "peer")} == {renewed.der}
        assert request(connection).status == 200


def test_invalid_client_certificates_are_refused(node, ca, other_ca):
    for cause, certificate in {"expired": ca.issue("ops", days=-1), "UnknownIssuer": other_ca.issue("ops")}.items():
        with pytest.raises(DISCONNECTED):
            node.call(tls=ca.client(certificate))
        node.await_log("refused a connection", cause)
    anonymous = node.call(tls=ca.client())
    assert anonymous.status == 401
    for name in ("stranger", PEER_NAME):
        assert node.call(tls=ca.client(ca.issue(name))) == anonymous
        node.await_log("no caller has a client_cert", name)


def test_the_cli_names_certificate_errors(sandbox, node, ca, other_ca):
    ops, expired = ca.issue("ops"), ca.issue("ops", days=-1)
    valid = {"address": f"https://{node.address()}", "ca": ca.file, "client_cert": ops.file, "client_key": ops.key_file}
    assert orbit("list", **valid).returncode == 0
    for change, status, message in [
        ({"client_cert": sandbox.write("malformed.pem", MALFORMED)}, 2, "INVALID_CREDENTIALS"),
        ({"client_key": expired.key_file}, 2, "INVALID_CREDENTIALS"),
        ({"ca": other_ca.file}, 1, "TLS_FAILED"),
        ({"address": f"https://localhost:{node.ports['http']}"}, 1, "TLS_FAILED"),
        ({"client_cert": expired.file, "client_key": expired.key_file}, 1, "TLS_FAILED"),
    ]:
        result = orbit("list", **valid | change, retry_for="1ms")
        assert result.returncode == status and message in result.stderr, result
    assert "use https://" in orbit("list", address=f"http://{node.address()}").stderr


def test_the_peer_port_admits_only_node_certificates(node, ca, other_ca):
    def is_admitted(tls):
        try:
            with node.connect(tls, "peer") as connection:
                connection.send(HTTP2_PREFACE)
                return connection.sock.recv(9)[3:4] == b"\x04"  # a SETTINGS frame
        except DISCONNECTED:
            return False

    assert is_admitted(ca.client(ca.issue()))
    for cause, tls in {
        "not valid for name": ca.client(ca.issue("ops")),
        "expired": ca.client(ca.issue(days=-1)),
        "UnknownIssuer": ca.client(other_ca.issue()),
        "no certificates": ca.client(),
        "requires TLS": None,
    }.items():
        assert not is_admitted(tls), cause
        node.await_log("refused a connection", "peer", cause)


def test_removing_a_client_ca_ends_its_poll(sandbox, node, ca, other_ca):
    with node.connect(ca.client(ca.issue("w"))) as connection:
        session = request(connection, "/v1/workers/register", REGISTRATION).json()["worker_session_id"]
        send(connection, "/v1/workers/poll", {"worker_session_id": session, "wait_ms": 60_000})
        sandbox.write("client-ca.pem", other_ca.pem)
        assert receive(connection).status == 401
        # The node closes the connection just after the response, so another request could still get a 401.
        assert connection.sock is None or connection.sock.recv(1) == b""
    assert node.call(tls=ca.client(other_ca.issue("ops"))).status == 200


def test_removing_a_node_ca_closes_its_peer_connections(sandbox, ca, other_ca):
    node = sandbox.dev(**ca.install() | {"tls_ca": sandbox.write("cas.pem", ca.pem + other_ca.pem)})
    with node.connect(ca.client(other_ca.issue()), "peer") as connection:
        connection.send(HTTP2_PREFACE)
        assert connection.sock.recv(9)
        sandbox.write("cas.pem", ca.pem)
        node.await_log("closed a connection whose credential is no longer valid", "UnknownIssuer")
        until("the connection to close", lambda: not connection.sock.recv(4096))


def test_connection_closes_when_its_client_certificate_expires(node, ca):
    tls = ca.client(ca.issue("w", days=4 / 86_400))
    with node.connect(tls) as busy, node.connect(tls) as idle:
        assert request(idle, "/v1/health").status == 200
        session = request(busy, "/v1/workers/register", REGISTRATION).json()["worker_session_id"]
        response = request(busy, "/v1/workers/poll", {"worker_session_id": session, "wait_ms": 60_000})
        assert response.status == 503 and "certificate has expired" in response.text
        assert busy.sock is None and idle.sock.recv(1) == b""


def test_worker_exec_reloads_its_certificate(sandbox, node, ca):
    def install(certificate):
        return sandbox.write("w.pem", certificate.pem + certificate.key_pem)

    file = install(ca.issue("w", days=5 / 86_400))
    sandbox.worker(address=f"https://{node.address()}", ca=ca.file, client_cert=file, client_key=file, worker_id="w")
    node.await_log("authentication failed", "has expired")
    node.await_log("refused a connection", "expired")
    install(ca.issue("w"))
    admin = {"token": ADMIN, "tls": ca.client()}
    assert node.call("/v1/workflows", ECHO, **admin).status == 201
    assert node.call("/v1/executions", {"workflow": "echo", "execution_id": "e", "input": {}}, **admin).status == 201
    assert node.call("/v1/executions/e/wait?timeout_ms=50000", **admin).json()["status"] == "COMPLETED"


def test_short_lived_certificate_causes_no_warning(sandbox, ca):
    node = sandbox.dev(**ca.install(ca.issue(days=10, age=20)))
    metrics = node.call("/metrics", listener="health").text
    assert f'orbit_tls_certificate_lifetime_seconds{{certificate="node"}} {30 * 86_400}\n' in metrics
    assert "expires soon" not in node.stop().log()


def test_expiry_is_a_metric_and_a_warning(node, ca):
    assert "expires soon" not in node.log()
    expiring = ca.issue(days=29.5, age=100)
    ca.install(expiring)
    node.await_log("expires soon", "days_left=29")
    pattern = r'orbit_tls_certificate_expiry_timestamp_seconds\{.*certificate="(\w+)".*\} (\S+)'
    found = {name: float(at) for name, at in re.findall(pattern, node.call("/metrics", listener="health").text)}
    expected = {"node": expiring, "ca": ca, "client_ca": ca}
    assert found == {name: certificate.expires.timestamp() for name, certificate in expected.items()}


@pytest.mark.parametrize("credential", ["token", "certificate"])
def test_the_example_worker_registers_and_unregisters(sandbox, node, ca, credential):
    own = ca.issue("w")
    settings = {
        "token": {"token_file": sandbox.write("token", WORKER + "\n")},
        "certificate": {"client_cert": own.file, "client_key": own.key_file},
    }[credential] | {"address": node.address("grpc"), "ca": ca.file, "id": "w", "ledger": "ledger"}
    worker = sandbox.spawn("worker", [sys.executable, ROOT / "examples/order-fulfilment/worker.py", *flags(settings)])
    until("a session", lambda: "0 tasks held" in sandbox.log("worker"))
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0
