"""What a record becomes, and which records start nothing."""

import base64

from confluent_kafka import TopicCollection
from orbit_kafka.intake import Relay
from orbit_kafka.topic import Record
from orbit_nodes.sandbox import TIMEOUT, until


def test_expressions_read_the_place_key_and_headers(sandbox, topic, webhook):
    webhook.create(payload="{'body': body, 'headers': headers, 'key': base64.decode(headers['kafka-key'])}")
    key = "Zoë\r\nwebhook-id: other"
    headers = [("Tenant", "a"), ("tenant", "b"), ("ü: \n%", b"\xff\x00"), ("webhook-id", "x"), ("none", None)]
    topic.produce([Record('{"n": 1}', key, headers=headers)], topic.producer(compression_type="zstd"))
    Relay(sandbox, topic, webhook.url)
    topic.await_committed()

    (received,) = webhook.inputs()
    assert received["body"] == {"n": 1}
    assert received["key"] == key
    assert {name: value for name, value in received["headers"].items() if name.startswith("kafka-")} == {
        "kafka-topic": topic.name,
        "kafka-partition": "0",
        "kafka-offset": "0",
        "kafka-timestamp": str(topic.read()[0].timestamp()[1]),
        "kafka-key": base64.b64encode(key.encode()).decode(),
        "kafka-header-tenant": "YQ==, Yg==",
        "kafka-header-%c3%bc%3a%20%0a%25": "/wA=",
        "kafka-header-webhook-id": "eA==",
        "kafka-header-none": "",
    }
    description = topic.broker.admin.describe_topics(TopicCollection([topic.name]))[topic.name].result(TIMEOUT)
    topic_id = str(description.topic_id).replace("+", "-").replace("/", "_")
    assert received["headers"]["webhook-id"] == f"{topic_id}:0:0:0"


def test_null_values_and_filtered_records_are_counted(sandbox, topic, webhook):
    webhook.create(filter="body.n > 1")
    topic.produce(Record(value, "k") for value in ('{"n": 1}', None, '{"n": 2}', None))
    relay = Relay(sandbox, topic, webhook.url)
    topic.await_committed([4])
    assert relay.records() == {"filtered": 1, "skipped": 2, "sent": 1}
    assert webhook.inputs() == [{"n": 2}]
    assert relay.get("/readyz").status == 200


def test_an_aborted_transaction_starts_nothing(sandbox, topic, webhook):
    relay = Relay(sandbox, topic, webhook.create().url).await_partitions(1)
    producer = topic.transaction()
    topic.produce([Record('{"n": "committed"}')], producer)
    producer.commit_transaction(TIMEOUT)
    producer.begin_transaction()
    topic.produce([Record('{"n": "aborted"}')], producer)
    producer.abort_transaction(TIMEOUT)

    # The commit also passes the marker of each transaction.
    topic.await_committed([4])
    assert webhook.inputs() == [{"n": "committed"}]
    assert relay.records() == {"sent": 1}


def test_a_topic_that_is_created_again_has_new_delivery_ids(sandbox, topic, webhook):
    topic.produce([Record("{}")])
    relay = Relay(sandbox, topic, webhook.create().url)
    topic.await_committed()
    topic.recreate()
    topic.produce([Record("{}")])
    until("the relay to notice", lambda: relay.get("/readyz").status == 503)
    relay.await_log("the topic was deleted and created again")
    assert relay.metrics()["kafka_up"] == 0

    relay.stop()
    relay.start()
    until("a second execution", lambda: webhook.count() == 2)


def test_a_backlog_is_fetched_in_parts(sandbox, topic, webhook):
    """The first record waits for its webhook. The null values behind it cost the node nothing."""
    count = 30_000
    topic.produce([Record("{}", "k"), *[Record(None, "k" * 200)] * count, Record("{}")])
    relay = Relay(sandbox, topic, webhook.url)
    until("a full window", lambda: relay.records().get("skipped", 0) >= 10_000)
    retries = relay.records().get("retried", 0)
    until("two more retries", lambda: relay.records().get("retried", 0) >= retries + 2)
    assert relay.records()["skipped"] < 20_000

    webhook.create()
    topic.await_committed()
    assert relay.records()["skipped"] == count
    assert webhook.count() == 2
