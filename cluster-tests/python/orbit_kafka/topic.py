"""A topic, and the offsets of the consumer group with the same name."""

from collections.abc import Iterable
from contextlib import closing, suppress
from typing import Any, NamedTuple

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import OffsetSpec  # type: ignore[attr-defined]
from confluent_kafka.cimpl import NewTopic
from orbit_nodes.sandbox import TIMEOUT, until

from .broker import Broker


class Record(NamedTuple):
    value: str | bytes | None
    key: str | bytes | None = None
    partition: int = 0
    headers: Any = None


class Topic:
    def __init__(self, broker: Broker, name: str, partitions: int = 1, config: dict[str, str] | None = None) -> None:
        self.broker = broker
        self.name = name
        self.partitions = range(partitions)
        self._create(config or {})

    def recreate(self) -> None:
        """The new topic has the default settings."""
        self.broker.admin.delete_topics([self.name])[self.name].result(TIMEOUT)
        self._create({})

    def _create(self, config: dict[str, str]) -> None:
        request = NewTopic(self.name, len(self.partitions), config=config)
        self.broker.admin.create_topics([request])[self.name].result(TIMEOUT)
        until("the topic's leader", self._has_leader)

    def _has_leader(self) -> bool:
        with suppress(KafkaException):
            return not any(self.ends())
        return False

    def producer(self, **settings: object) -> Producer:
        own = {"enable.idempotence": True, "message.max.bytes": 32 << 20}
        named = {name.replace("_", "."): value for name, value in settings.items()}
        return Producer(self.broker.client_settings() | own | named)

    def transaction(self) -> Producer:
        producer = self.producer(transactional_id=self.name)
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        return producer

    def produce(self, records: Iterable[Record], producer: Producer | None = None) -> None:
        """Returns when the broker has acknowledged all records."""
        producer = self.producer() if producer is None else producer
        errors: list[object] = []
        for record in records:
            producer.produce(self.name, **record._asdict(), on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(TIMEOUT) == 0
        assert not any(errors), next(filter(None, errors))

    def read(self) -> list[Message]:
        """All records of a topic with one partition and no transactions."""
        with closing(Consumer(self.broker.client_settings() | {"group.id": "reader"})) as consumer:
            consumer.assign([TopicPartition(self.name, 0, 0)])
            return consumer.consume(self.ends()[0], TIMEOUT)

    def ends(self) -> list[int]:
        places = [TopicPartition(self.name, partition) for partition in self.partitions]
        latest = OffsetSpec.latest()  # type: ignore[no-untyped-call]
        answers = self.broker.admin.list_offsets(dict.fromkeys(places, latest))
        return [answers[place].result(TIMEOUT).offset for place in places]

    def committed(self) -> list[int]:
        """The group's offsets. A negative one means none."""
        places = [TopicPartition(self.name, partition) for partition in self.partitions]
        request = ConsumerGroupTopicPartitions(self.name, places)

        def fetch() -> Any:
            # A broker that has just started is still loading its groups.
            with suppress(KafkaException):
                return self.broker.admin.list_consumer_group_offsets([request])[self.name].result(TIMEOUT)
            return None

        found = until("the group's coordinator", fetch).topic_partitions
        return [place.offset for place in sorted(found, key=lambda place: place.partition)]

    def await_committed(self, offsets: list[int] | None = None) -> None:
        """The default is the end of each partition."""
        expected = offsets or self.ends()
        until(f"the offsets {expected}", lambda: self.committed() == expected)

    def reset_offset(self, offset: int) -> None:
        request = ConsumerGroupTopicPartitions(self.name, [TopicPartition(self.name, 0, offset)])
        (place,) = self.broker.admin.alter_consumer_group_offsets([request])[self.name].result(TIMEOUT).topic_partitions
        assert place.error is None, place.error

    def delete_before(self, offset: int) -> None:
        for answer in self.broker.admin.delete_records([TopicPartition(self.name, 0, offset)]).values():
            answer.result(TIMEOUT)
