"""`orbit-relay to-kafka`: the records, and a topic that does not take them."""

import json
import signal
from datetime import UTC, datetime

from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from orbit_kafka.output import Output, statuses
from orbit_kafka.topic import Record, Topic
from orbit_nodes.process import kill
from orbit_nodes.sandbox import TIMEOUT, until

BOTH = ["RUNNING", "COMPLETED"]


def events(topic):
    return [json.loads(message.value()) for message in topic.read()]


def test_each_change_is_a_cloud_event_in_its_executions_partition(sandbox, broker, name, workflow):
    topic = Topic(broker, name, partitions=3)
    executions = [workflow.complete(n) for n in range(12)]
    relay = Output(sandbox, workflow.node, topic, f"--workflow={name}", "--start=oldest", "--source=orbit/test")
    relay.await_count(24)

    messages = topic.read()
    written = [json.loads(message.value()) for message in messages]
    assert statuses(written) == dict.fromkeys(executions, BOTH)
    changes = {change["id"]: change for change in workflow.changes()}
    for message, event in zip(messages, written, strict=True):
        change = changes.pop(event["id"])
        time = datetime.fromtimestamp(change["time_ms"] // 1000, UTC)
        assert event == {
            "specversion": "1.0",
            "id": change["id"],
            "source": "orbit/test",
            "type": "orbit.execution.status",
            "subject": change["execution_id"],
            "time": f"{time:%Y-%m-%dT%H:%M:%S}.{change['time_ms'] % 1000:03}Z",
            "datacontenttype": "application/json",
            "data": change,
        }
        assert message.key().decode() == change["execution_id"]
        assert message.headers() == [("content-type", b"application/cloudevents+json")]

    # A key has the same partition as with Java's client, so topics can be joined.
    other = Topic(broker, f"{name}-java", partitions=3)
    other.produce((Record("", key, -1) for key in executions), other.producer(partitioner="murmur2_random"))
    assert {(it.key(), it.partition()) for it in messages} == {(it.key(), it.partition()) for it in other.read()}


def test_the_cursor_waits_for_the_broker(sandbox, topic, workflow):
    relay = Output(sandbox, workflow.node, topic, f"--workflow={workflow.name}").ready()
    topic.broker.process.send_signal(signal.SIGSTOP)
    try:
        execution = workflow.complete(1)
        until("a pending change", lambda: relay.metrics()["pending_changes"])
        kill(relay.process)
    finally:
        topic.broker.process.send_signal(signal.SIGCONT)
    relay.start()
    relay.await_count(2)
    assert statuses({event["id"]: event for event in events(topic)}.values()) == {execution: BOTH}


def test_a_missing_topic_is_reported_and_awaited(sandbox, topic, workflow):
    late = f"{topic.name}-late"
    execution = workflow.complete(1)
    relay = Output(sandbox, workflow.node, topic, f"--topic={late}", f"--workflow={workflow.name}", "--start=oldest")
    relay.await_log("UNKNOWN_TOPIC_OR_PARTITION")
    assert relay.get("/readyz").status == 503
    assert relay.metrics()["kafka_up"] == 0

    # The relay may write before `Topic` has seen the topic empty.
    topic.name = late
    topic.broker.admin.create_topics([NewTopic(late, 1)])[late].result(TIMEOUT)
    relay.ready().await_count(2)
    assert statuses(events(topic)) == {execution: BOTH}


def test_a_refused_record_is_retried_until_the_topic_takes_it(sandbox, broker, name, workflow):
    topic = Topic(broker, name, config={"max.message.bytes": "100"})
    relay = Output(sandbox, workflow.node, topic, f"--workflow={name}").ready()
    execution = workflow.complete(1)
    relay.await_log("code=MESSAGE_TOO_LARGE")
    assert relay.changes().keys() == {"refused"}

    change = ConfigEntry("max.message.bytes", None, incremental_operation=AlterConfigOpType.DELETE)
    resource = ConfigResource("topic", name, incremental_configs=[change])
    for answer in broker.admin.incremental_alter_configs([resource]).values():
        answer.result(TIMEOUT)
    relay.await_count(2)
    assert statuses(events(topic)) == {execution: BOTH}


def test_a_recreated_topic_needs_a_restart_and_misses_no_later_change(sandbox, topic, workflow):
    relay = Output(sandbox, workflow.node, topic, f"--workflow={workflow.name}").ready()
    workflow.start("before")
    relay.await_count(1)
    topic.recreate()
    execution = workflow.complete("after")
    until("the loss of readiness", lambda: relay.get("/readyz").status == 503)
    kill(relay.process)
    relay.start()
    until("both changes", lambda: statuses(events(topic)).get(execution, [])[-2:] == BOTH)
