"""TLS and SASL, and mistakes in the command line."""

import subprocess

import pytest
from confluent_kafka.admin import ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion
from orbit_kafka.intake import SECRET, WORKFLOW, Relay
from orbit_kafka.topic import Record, Topic
from orbit_nodes.relay import RELAY
from orbit_nodes.sandbox import ADMIN, ENVIRONMENT, TIMEOUT, until


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_sasl_over_mutual_tls_reads_a_corrected_password(sandbox, topic, webhook, ca, mechanism):
    if mechanism != "PLAIN":
        kind = ScramCredentialInfo(ScramMechanism[mechanism.replace("-", "_")], 4096)
        change = UserScramCredentialUpsertion("relay", kind, b"right", b"salt")
        topic.broker.admin.alter_user_scram_credentials([change])["relay"].result(TIMEOUT)
    own = ca.issue("relay")
    tls = [f"--kafka-ca={ca.file}", f"--kafka-client-cert={own.file}", f"--kafka-client-key={own.key_file}"]
    password = sandbox.write("password", "mistaken\n")
    sasl = [f"--sasl-mechanism={mechanism}", "--sasl-username=relay", f"--sasl-password-file={password}"]
    topic.produce([Record("{}")])
    relay = Relay(sandbox, topic, webhook.create().url, f"--brokers={topic.broker.secure_address}", *tls, *sasl)
    relay.await_log("SASL_AUTHENTICATION_FAILED")
    assert relay.get("/readyz").status == 503

    sandbox.write("password", "right\n")
    topic.await_committed()
    assert webhook.count() == 1
    assert "mistaken" not in relay.log()


def test_both_servers_need_a_trusted_certificate(sandbox, topic, ca):
    node = sandbox.dev(cluster_shards=1, auth_admin_token=ADMIN, **ca.install())
    webhook = {"name": "tls", "secret": SECRET, "settings": {"workflow": "tls"}}
    for path, body in (("/v1/workflows", WORKFLOW | {"name": "tls"}), ("/v1/webhooks", webhook)):
        assert node.call(path, body, ADMIN, ca.client()).status < 300
    url = f"https://{node.address()}/hooks/tls"
    topic.produce([Record("{}")])
    for index, flags in enumerate([[f"--brokers={topic.broker.secure_address}", "--kafka-tls"], []]):
        relay = Relay(sandbox, topic, url, *flags, index=index)
        relay.await_log("certificate signed by unknown authority")
        relay.stop()

    Relay(sandbox, topic, url, f"--ca={ca.file}", index=2)
    topic.await_committed()


def test_a_missing_topic_is_reported_and_awaited(sandbox, topic, webhook):
    relay = Relay(sandbox, topic, webhook.create().url, f"--topic={topic.name}-late")
    relay.await_log("UNKNOWN_TOPIC_OR_PARTITION")
    assert relay.get("/readyz").status == 503
    Topic(topic.broker, f"{topic.name}-late").produce([Record("{}")])
    until("readiness", lambda: relay.get("/readyz").status == 200)
    until("the execution", webhook.count)


@pytest.mark.parametrize(
    ("flag", "status", "message"),
    [
        ("--group=", 2, "--group is required"),
        ("--brokers=,", 2, "--brokers needs an address"),
        ("--dead-letter=t", 2, "--dead-letter must differ from --topic"),
        ("--concurrency=0", 2, "--concurrency must be 1 to 1000"),
        ("--session-timeout=0s", 2, "--session-timeout must be at least 1s"),
        ("--webhook=http://127.0.0.1/v1/executions", 2, "--webhook must have the form"),
        ("--sasl-mechanism=GSSAPI", 2, "--sasl-mechanism must be PLAIN"),
        ("--sasl-username=relay", 2, "--sasl-mechanism must be PLAIN"),
        ("--sasl-mechanism=PLAIN", 2, "SASL needs --sasl-username"),
        ("--secret-file=absent", 1, "--secret-file: open absent"),
        ("--secret-file=text", 1, "must hold a secret of the scheme standard"),
    ],
)
def test_a_mistake_in_the_command_line_is_named(sandbox, broker, webhook, flag, status, message):
    sandbox.write("secret", SECRET)
    sandbox.write("text", "not Base64!")
    valid = [
        f"--brokers={broker.address}",
        "--topic=t",
        "--group=g",
        f"--webhook={webhook.url}",
        "--secret-file=secret",
    ]
    command = [RELAY, "from-kafka", *valid, "--health-listen=127.0.0.1:0", flag]
    result = subprocess.run(
        command, cwd=sandbox.directory, env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert result.returncode == status
    assert message in result.stderr
