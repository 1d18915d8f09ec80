"""The Apache Kafka that cluster-tests/kafka/build copies, as one process on ports of a sandbox."""

import os
import shutil
import socket
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ENVIRONMENT, TIMEOUT, Sandbox, until

JAVA = [
    shutil.which("java") or "java",
    # These make the start cheap.
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Xmx512m",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    "-cp",
    f"{Path(os.environ['ORBIT_CACHE'])}/kafka/*",
]
CLUSTER_ID = "b3JiaXQta2Fma2EtdGVzdA"
SETTINGS = {
    "process.roles": "broker,controller",
    "node.id": 1,
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL",
    "log.dirs": "kafka-data",
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "log.index.size.max.bytes": 1 << 20,
    "message.max.bytes": 32 << 20,
}


class Broker:
    def __init__(self, sandbox: Sandbox, secure: Mapping[str, object] | None = None) -> None:
        """`secure` has the settings of a second listener, with SASL and TLS."""
        self.sandbox = sandbox
        self._port = sandbox.port + 60
        self.address = f"{HOST}:{self._port}"
        self.secure_address = f"{HOST}:{self._port + 2}"
        controller = f"{HOST}:{self._port + 1}"
        listeners = f"PLAINTEXT://{self.address}" + (f",SECURE://{self.secure_address}" if secure else "")
        settings = {
            **SETTINGS,
            "listeners": f"{listeners},CONTROLLER://{controller}",
            "advertised.listeners": listeners,
            "controller.quorum.voters": f"1@{controller}",
            **{f"listener.name.secure.{name}": value for name, value in (secure or {}).items()},
        }
        self._config = sandbox.write("kafka.properties", "".join(f"{k}={v}\n" for k, v in settings.items()))
        command = [*JAVA, "kafka.tools.StorageTool", "format", f"--cluster-id={CLUSTER_ID}", f"--config={self._config}"]
        subprocess.run(command, cwd=sandbox.directory, env=ENVIRONMENT, timeout=TIMEOUT, check=True)
        sandbox.callback(shutil.rmtree, sandbox.directory / "kafka-data")
        self.start()

    def start(self) -> None:
        self.process = self.sandbox.spawn("kafka", [*JAVA, "kafka.Kafka", self._config])

        def is_listening() -> bool:
            assert self.process.poll() is None, self.sandbox.log("kafka")
            socket.create_connection((HOST, self._port)).close()
            return True

        until("the broker's port", is_listening)
        self.admin = AdminClient(self.client_settings())
        until("the broker to register", lambda: self.admin.list_topics(timeout=TIMEOUT).brokers)

    def client_settings(self) -> dict[str, Any]:
        return {"bootstrap.servers": self.address, "log_level": 0, "reconnect.backoff.max.ms": 500}
