"""Records that the webhook refuses for good: dead letters, or a stopped partition."""

import json

from orbit_kafka.intake import Relay
from orbit_kafka.topic import Record, Topic
from orbit_nodes.sandbox import until

SCHEMA = {"input": {"type": "object", "properties": {"id": {"type": "string"}, "n": {"type": "integer"}}}}


def padded(identifier, mebibytes):
    return json.dumps({"id": identifier, "padding": "x" * (mebibytes << 20)})


def reason(letter):
    return {name: value.decode() for name, value in letter.headers() if name.startswith("orbit-")}


def test_refused_records_become_dead_letters_and_their_key_continues(sandbox, topic, webhook):
    webhook.create(SCHEMA, execution_id="body.id")
    letters = Topic(topic.broker, f"{topic.name}-dead")
    refused = [
        ("INVALID_REQUEST", Record(b"private \xff", headers=[("trace", b"\x00"), ("orbit-error-code", b"OLD")])),
        ("EMPTY_VALUE", Record(b"")),
        ("EXPRESSION_ERROR", Record("{}")),
        ("INVALID_INPUT", Record('{"id": "a", "n": "private"}')),
        ("INVALID_EXECUTION_ID", Record('{"id": "private id"}')),
        ("EXECUTION_EXISTS", Record('{"id": "first", "n": 2}')),
        ("PAYLOAD_TOO_LARGE", Record(padded("above-the-payload-limit", 3))),
        ("PAYLOAD_TOO_LARGE", Record(padded("more-than-a-node-reads", 20))),
        ("HEADERS_TOO_LARGE", Record('{"id": "b"}', headers=[("h", b"x" * 70_000)])),
        ("HEADERS_TOO_LARGE", Record('{"id": "c"}', headers=[(f"h{n}", b"") for n in range(65)])),
    ]
    last = Record('{"id": "last"}', headers=[(f"h{n}", b"x" * 350) for n in range(64)])
    records = [Record('{"id": "first", "n": 1}'), *(record for _, record in refused), last]
    topic.produce(record._replace(key="private") for record in records)
    relay = Relay(sandbox, topic, webhook.url, f"--dead-letter={letters.name}")
    topic.await_committed()

    assert relay.records() == {"sent": 2, "dead_lettered": len(refused)}
    assert webhook.count() == 2
    written = letters.read()
    assert [reason(letter)["orbit-error-code"] for letter in written] == [code for code, _ in refused]
    assert [(it.key(), it.value()) for it in written] == [(it.key(), it.value()) for it in topic.read()[1:-1]]
    first = reason(written[0])
    assert first.pop("orbit-error-message").startswith("the body is not JSON")
    place = {"orbit-topic": topic.name, "orbit-partition": "0", "orbit-offset": "1"}
    assert first == {"orbit-error-code": "INVALID_REQUEST"} | place
    assert written[0].headers()[:2] == [("trace", b"\x00"), ("orbit-error-code", b"INVALID_REQUEST")]
    assert "private" not in relay.log()


def test_a_dead_letter_is_not_committed_before_it_is_written(sandbox, topic, webhook):
    webhook.create()
    letters = Topic(topic.broker, f"{topic.name}-dead", config={"max.message.bytes": "100"})
    topic.produce([Record("{}"), Record("not JSON")])
    relay = Relay(sandbox, topic, webhook.url, f"--dead-letter={letters.name}")
    relay.await_log("code=DEAD_LETTER_FAILED")
    topic.await_committed([1])

    letters.recreate()
    topic.await_committed()
    assert [letter.value() for letter in letters.read()] == [b"not JSON"]


def test_without_dead_letters_only_the_partition_of_a_refused_record_stops(sandbox, broker, name, webhook, proxy):
    webhook.create()
    topic = Topic(broker, name, partitions=2)
    topic.produce([Record('{"n": 0}', "a"), Record("not JSON", "b"), Record('{"n": 2}', "b")])
    # An earlier record is still being retried when the partition stops.
    proxy.answer = lambda request: (503, "") if request.key == b"a" else request.forward()
    relay = Relay(sandbox, topic, proxy.url)
    until("the stop", lambda: relay.stopped() == {"record_refused": 1})
    assert "partition=0 offset=1 code=INVALID_REQUEST" in relay.log()
    proxy.answer = lambda request: request.forward()
    topic.produce([Record('{"n": 3}', "c"), Record('{"n": 4}', "d", partition=1)])
    topic.await_committed([1, 1])
    assert sorted(started["n"] for started in webhook.inputs()) == [0, 4]

    # The manual's way to skip the record.
    relay.stop()
    topic.reset_offset(2)
    relay.start()
    topic.await_committed()
    assert sorted(started["n"] for started in webhook.inputs()) == [0, 2, 3, 4]


def test_a_signal_awaits_its_execution_for_a_limited_time(sandbox, topic, webhook):
    webhook.create(signal="event", execution_id="body.id")
    letters = Topic(topic.broker, f"{topic.name}-dead")
    topic.produce([Record('{"id": "late"}')])
    relay = Relay(sandbox, topic, webhook.url, f"--dead-letter={letters.name}")
    relay.await_log("code=NOT_FOUND")
    assert webhook.node.call("/v1/executions", {"workflow": webhook.name, "execution_id": "late"}).status == 201
    topic.await_committed()
    assert webhook.signals("late") == [{"id": "late"}]
    relay.stop()

    topic.produce([Record('{"id": "never"}')])
    Relay(sandbox, topic, webhook.url, f"--dead-letter={letters.name}", "--not-found-for=100ms")
    topic.await_committed()
    assert [reason(letter)["orbit-error-code"] for letter in letters.read()] == ["NOT_FOUND"]
