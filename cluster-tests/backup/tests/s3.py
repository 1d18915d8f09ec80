"""A SeaweedFS S3 server on loopback, and a proxy that makes it slow or unreachable."""

import json
import re
import select
import socket
import subprocess
import threading
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer

from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ENVIRONMENT, TIMEOUT, request, until

BUCKET = "orbit"
USER = "operator"


def secret_of(user):
    return f"secret-of-{user}-7c41e9"


class Server:
    """SeaweedFS delays writes during its first 15 s, so all tests share one server."""

    def __init__(self, sandbox):
        self.sandbox = sandbox
        names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
        self.ports = {name: sandbox.port + offset for offset, name in enumerate(names)}
        credentials = [{"accessKey": USER, "secretKey": secret_of(USER)}]
        identity = {"name": USER, "credentials": credentials, "actions": ["Read", "Write", "List"]}
        options = self.ports | {
            "dir": sandbox.directory,
            "ip": HOST,
            "ip.bind": HOST,
            "master.telemetry": "false",
            "master.peers": "none",
            "volume.max": 32,
            "volume.minFreeSpace": 0,
            "s3": "true",
            "s3.port.iceberg": 0,
            "s3.config": sandbox.write("s3.json", json.dumps({"identities": [identity]})),
        }
        sandbox.callback(self.remove_sockets)
        command = ["weed", "server", *(f"-{key}={value}" for key, value in options.items())]
        self.process = sandbox.spawn("weed", command)

    def remove_sockets(self):
        """SeaweedFS always creates its Unix sockets in /tmp."""
        for port in self.ports.values():
            for path in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                path.unlink()

    def ready(self):
        def refuses_anonymous_requests():
            assert self.process.poll() is None, self.sandbox.log("weed")
            with closing(HTTPConnection(HOST, self.ports["s3.port"], timeout=TIMEOUT)) as connection:
                return request(connection, f"/{BUCKET}").status == 403

        until("the S3 server", refuses_anonymous_requests)
        self.shell(f"s3.bucket.create -name {BUCKET}")
        return self

    def shell(self, line):
        master = f"{HOST}:{self.ports['master.port']}.{self.ports['master.port.grpc']}"
        options = {"env": ENVIRONMENT, "cwd": self.sandbox.directory, "capture_output": True, "timeout": TIMEOUT}
        result = subprocess.run(["weed", "shell", f"-master={master}"], input=line, text=True, check=False, **options)
        assert result.returncode == 0 and "error" not in result.stderr, result
        return result.stdout

    def stored_bytes(self, path):
        sizes = re.findall(r"logical size: *(\d+)", self.shell(f"fs.du /buckets/{BUCKET}/{path}"))
        return max(map(int, sizes), default=0)

    def add_user(self, user):
        keys = f"-access_key {user} -secret_key {secret_of(user)}"
        self.shell(f"s3.configure -user {user} {keys} -actions Read,Write,List -apply")

    def remove_user(self, user):
        self.shell(f"s3.configure -user {user} -delete -apply")


class Forward(BaseRequestHandler):
    def handle(self):
        with suppress(OSError), socket.create_connection(self.server.upstream) as upstream:
            while True:
                for source in select.select([self.request, upstream], [], [])[0]:
                    data = source.recv(65536)
                    if not data or self.server.is_down or (source is self.request and not self.server.admit(data)):
                        return
                    (self.request if source is upstream else upstream).sendall(data)


class Hold:
    """Delays the requests that contain a text."""

    def __init__(self, text):
        self.text, self.reached, self.ended, self.forwards = text.encode(), threading.Event(), threading.Event(), False

    def wait(self):
        assert self.reached.wait(TIMEOUT), f"no request contains {self.text}"

    def release(self):
        self.forwards = True
        self.ended.set()

    def drop(self):
        self.ended.set()


class Proxy(ThreadingTCPServer):
    """One test's route to the server, with its own prefix and credentials file."""

    daemon_threads = True

    def __init__(self, sandbox, server):
        super().__init__((HOST, 0), Forward)
        self.sandbox, self.upstream = sandbox, (HOST, server.ports["s3.port"])
        self.is_down, self.current_hold = False, None
        self.prefix = sandbox.directory.name
        self.url = f"s3://{BUCKET}/{self.prefix}?endpoint=http://{HOST}:{self.server_address[1]}"
        self.credentials = {"backup_credentials_file": self.log_in(USER)}
        self.settings = {"backup_target": self.url} | self.credentials

    def log_in(self, user):
        text = f"[default]\naws_access_key_id = {user}\naws_secret_access_key = {secret_of(user)}\n"
        return self.sandbox.write("credentials", text)

    def hold(self, text):
        self.current_hold = Hold(text)
        self.sandbox.callback(self.current_hold.drop)
        return self.current_hold

    def admit(self, data):
        hold = self.current_hold
        if not hold or hold.ended.is_set() or hold.text not in data:
            return True
        hold.reached.set()
        hold.ended.wait()
        return hold.forwards
