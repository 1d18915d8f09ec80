"""One broker and one node serve all tests, so each test names its topic, group and webhook after itself."""

import pytest
from orbit_kafka.broker import Broker
from orbit_kafka.intake import Webhook
from orbit_kafka.output import Workflow
from orbit_kafka.topic import Topic
from orbit_nodes.sandbox import open_sandbox
from pki import Certificate
from proxy import Proxy
from receiver import Receiver

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_relay="right";'
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"


@pytest.fixture(scope="session")
def servers(tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp("servers")) as sandbox:
        yield sandbox


@pytest.fixture(scope="session")
def ca(servers):
    return Certificate(servers, "ca")


@pytest.fixture(scope="session")
def broker(servers, ca):
    own = ca.issue("broker")
    secure = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": servers.write("broker.pem", own.key_pem + own.pem),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": ca.file,
        "ssl.client.auth": "required",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "plain.sasl.jaas.config": PLAIN,
        "scram-sha-256.sasl.jaas.config": SCRAM,
        "scram-sha-512.sasl.jaas.config": SCRAM,
    }
    return Broker(servers, secure)


@pytest.fixture(scope="session")
def node(servers):
    return servers.dev(cluster_shards=1)


@pytest.fixture
def sandbox(tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        yield sandbox


@pytest.fixture
def name(tmp_path):
    return tmp_path.name.lower().removeprefix("test_").replace("_", "-")


@pytest.fixture
def topic(broker, name):
    return Topic(broker, name)


@pytest.fixture
def webhook(node, name):
    """A webhook that the test has yet to create."""
    return Webhook(node, name)


@pytest.fixture
def proxy(sandbox, webhook):
    return sandbox.serve(Proxy(sandbox.port + 50, webhook))


@pytest.fixture
def workflow(node, name):
    return Workflow(node, name)


@pytest.fixture
def receiver(sandbox):
    return sandbox.serve(Receiver(sandbox.port + 51))
