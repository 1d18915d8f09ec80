import base64
import select
import socket
from contextlib import suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ECHO, until

OLD, NEW = "old-secret-31c9e07ab45f", "new-secret-d27b6f8091ce"


class Forward(BaseRequestHandler):
    def handle(self):
        with suppress(OSError), socket.create_connection(self.server.target) as target:
            streams = {self.request: bytearray(), target: bytearray()}
            self.server.streams.extend(streams.values())
            while True:
                for source in select.select(list(streams), [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    streams[source] += data
                    (self.request if source is target else target).sendall(data)


class Recorder(ThreadingTCPServer):
    """A proxy that records the traffic of a node's peer port."""

    daemon_threads = True

    def __init__(self, node):
        super().__init__((HOST, 0), Forward)
        self.target, self.streams = (HOST, node.ports["peer"]), []
        self.address = f"{HOST}:{self.server_address[1]}"


def test_only_the_right_secret_joins_and_it_is_never_sent(sandbox):
    first, right, wrong, none = (sandbox.node() for _ in range(4))
    recorder = sandbox.serve(Recorder(first))
    first.start(cluster_secret=OLD, peer_advertise=recorder.address).init()
    right.start(cluster_seeds=recorder.address, cluster_secret=OLD)
    wrong.start(cluster_seeds=recorder.address, cluster_secret=NEW)
    none.start(cluster_seeds=recorder.address)
    right.ready()
    first.await_log("refused a connection", "different values of cluster.secret")
    first.await_log("refused a connection", "requires cluster.secret")
    wrong.await_log("different values of cluster.secret")
    assert [node["name"] for node in first.call("/v1/cluster").json()["nodes"]] == [first.name, right.name]
    wire = b"".join(map(bytes, recorder.streams))
    assert right.name.encode() in wire
    for secret in (OLD.encode(), NEW.encode()):
        assert not any(form in wire for form in (secret, secret.hex().encode(), base64.b64encode(secret)))


def test_rotation_needs_no_restart(sandbox):
    first = sandbox.node().start(cluster_secret_file=sandbox.write("secret", OLD)).init()
    seed = first.address("peer")
    sandbox.write("secret", f"{OLD}\n{NEW}\n")
    first.await_log("reloaded the cluster secrets")
    # This node is one step ahead, so each dials with the other's second secret.
    second = sandbox.node().start(cluster_seeds=seed, cluster_secret_file=sandbox.write("ahead", f"{NEW}\n{OLD}\n"))
    second.ready()
    sandbox.write("secret", NEW)
    first.await_log("reloaded the cluster secrets", count=2)
    assert "different values" not in first.log()
    sandbox.node().start(cluster_seeds=seed, cluster_secret=OLD)
    first.await_log("refused a connection", "different values of cluster.secret")
    until("a write", lambda: second.call("/v1/workflows", ECHO).status in (200, 201))


def test_removing_a_secret_closes_its_connections(sandbox):
    first = sandbox.node().start(cluster_secret_file=sandbox.write("secret", OLD)).init()
    sandbox.node().start(cluster_seeds=first.address("peer"), cluster_secret=OLD).ready()
    sandbox.write("secret", NEW)
    first.await_log("closed a connection whose credential is no longer valid")
