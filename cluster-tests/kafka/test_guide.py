"""docs/kafka.md shows what its commands really print."""

import shlex

from orbit_kafka.broker import JAVA
from orbit_nodes.process import HOST
from orbit_nodes.relay import RELAY
from orbit_nodes.sandbox import ROOT
from terminal import Terminal
from test_transcripts import check_page

# Maven has the classes of Kafka's scripts, but not the scripts.
TOOLS = {
    "kafka-topics.sh": "TopicCommand",
    "kafka-console-producer.sh": "ConsoleProducer",
    "kafka-console-consumer.sh": "consumer.ConsoleConsumer",
}


def test_the_guide_shows_real_output(sandbox, broker, node):
    variables = {"ORBIT_RELAY_BROKERS": broker.address, "ORBIT_RELAY_HEALTH_LISTEN": f"{HOST}:0"}
    terminal = Terminal(sandbox, ROOT / "examples/kafka", node, variables)
    (sandbox.directory / "bin/orbit-relay").symlink_to(RELAY)
    for script, name in TOOLS.items():
        command = shlex.join([*JAVA, f"org.apache.kafka.tools.{name}"])
        sandbox.write(f"bin/{script}", f'#!/bin/sh\nexec {command} "$@"\n').chmod(0o755)
    check_page("kafka.md", terminal)
