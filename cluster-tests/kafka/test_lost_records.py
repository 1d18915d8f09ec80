"""Kafka deletes records that the group has not read."""

import json

from orbit_kafka.intake import Relay
from orbit_kafka.topic import Record
from orbit_nodes.sandbox import until


def numbered(numbers):
    return (Record(json.dumps({"n": n})) for n in numbers)


def test_the_partition_stops_until_its_offset_is_reset(sandbox, topic, webhook):
    """The partition is empty when the group first sees it, so no delivery has led to a commit."""
    relay = Relay(sandbox, topic, webhook.create().url)
    topic.await_committed([0])
    relay.stop()
    topic.produce(numbered(range(5)))
    topic.delete_before(3)

    relay.start()
    until("the stop", lambda: relay.stopped() == {"records_lost": 1})
    assert "Kafka no longer has the group's next record" in relay.log()
    relay.stop()
    assert topic.committed() == [0]
    assert webhook.count() == 0

    topic.reset_offset(3)
    relay.start()
    topic.await_committed()
    assert sorted(started["n"] for started in webhook.inputs()) == [3, 4]
    assert relay.stopped() == {}


def test_a_new_group_starts_at_the_oldest_record_and_notices_a_later_loss(sandbox, topic, webhook):
    topic.produce(numbered(range(3)))
    topic.delete_before(2)
    relay = Relay(sandbox, topic, webhook.create().url)
    topic.await_committed()
    assert "starting at the oldest record that Kafka has kept partition=0 offset=2" in relay.log()
    relay.stop()

    topic.produce(numbered(range(3, 6)))
    topic.delete_before(4)
    relay.start()
    until("the stop", lambda: relay.stopped() == {"records_lost": 1})
    relay.stop()
    assert topic.committed() == [3]
    assert webhook.inputs() == [{"n": 2}]
