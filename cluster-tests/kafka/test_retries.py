"""Failures that are not the record's fault. Each is retried, and none makes a dead letter."""

import json

import pytest
from orbit_kafka.intake import SECRET, Relay
from orbit_kafka.topic import Record, Topic
from orbit_nodes.sandbox import orbit


@pytest.fixture
def dead_letter(topic):
    letters = Topic(topic.broker, f"{topic.name}-dead")
    yield f"--dead-letter={letters.name}"
    assert letters.ends() == [0]


def error(status, code):
    return status, json.dumps({"error": {"code": code, "message": ""}})


def test_a_missing_webhook_a_wrong_secret_and_a_withdrawn_workflow(sandbox, topic, webhook, dead_letter):
    topic.produce([Record("{}")])
    relay = Relay(sandbox, topic, webhook.url, dead_letter)
    relay.await_log("code=WEBHOOK_NOT_FOUND")
    assert relay.metrics()["pending_records"] == 1
    assert relay.metrics()["oldest_pending_age_seconds"] > 0

    sandbox.write(relay.secret_file.name, "whsec_d3Jvbmc=")
    webhook.create()
    relay.await_log("code=UNAUTHENTICATED")

    withdrawal = orbit("withdraw", webhook.name, "1.0.0", address=f"http://{webhook.node.address()}")
    assert withdrawal.returncode == 0, withdrawal.stderr
    sandbox.write(relay.secret_file.name, SECRET)
    relay.await_log("code=WORKFLOW_NOT_FOUND")
    assert topic.committed() == [0]

    webhook.deploy({"version": "1.0.1"})
    topic.await_committed()
    assert webhook.count() == 1


def test_overload_server_errors_and_foreign_answers(sandbox, topic, webhook, proxy, dead_letter):
    webhook.create()
    failures = [
        error(429, "OVERLOADED"),
        error(500, "INTERNAL"),
        error(503, "OUTCOME_UNKNOWN"),
        error(400, "A_FUTURE_CODE"),
        (502, "Bad Gateway"),
        (404, "no such site"),
        (302, ""),
        (200, "<html>Welcome</html>"),
    ]
    count = len(failures)
    # Each key has a record that fails once, and one behind it.
    topic.produce(Record("{}", str(offset % count)) for offset in range(2 * count))
    pending = dict(enumerate(failures))
    proxy.answer = lambda request: pending.pop(request.offset, None) or request.forward()
    relay = Relay(sandbox, topic, proxy.url, dead_letter)
    topic.await_committed()

    assert relay.records() == {"retried": count, "sent": 2 * count}
    assert webhook.count() == 2 * count
    for first in range(count):
        assert [offset for offset in proxy.offsets() if offset % count == first] == [first, first, first + count]


def test_a_body_that_a_proxy_cuts_short(sandbox, topic, webhook, proxy, dead_letter):
    webhook.create()
    topic.produce([Record('{"n": 1}')])
    proxy.answer = lambda request: request.forward_partly() if len(proxy.requests) == 1 else request.forward()
    relay = Relay(sandbox, topic, proxy.url, dead_letter)
    topic.await_committed()

    assert webhook.inputs() == [{"n": 1}]
    assert "the body is incomplete" in relay.log()


def test_a_wrong_path_is_not_taken_for_a_missing_execution(sandbox, topic, webhook, dead_letter):
    topic.produce([Record("{}")])
    url = webhook.create().url.replace("/hooks/", "/v1/hooks/")
    relay = Relay(sandbox, topic, url, dead_letter, "--not-found-for=0s")
    relay.await_log("check --webhook")
    relay.stop()
    assert topic.committed() == [0]
