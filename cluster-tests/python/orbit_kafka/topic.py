"""A topic, and the offsets of the consumer group with the same name."""

from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.cimpl import NewTopic
from orbit_nodes.sandbox import TIMEOUT, until

from .broker import Broker

ATTEMPT_TIMEOUT = 5


def retried[T](what: str, read: Callable[[], T]) -> T:
    """A read can fail or go unanswered while the broker is loading a partition or its groups."""

    def attempt() -> T | None:
        with suppress(KafkaException):
            return read()
        return None

    return until(what, attempt)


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
        # It never joins the group. The admin client's calls for offsets can hang or crash while a broker is loading.
        settings = {"group.id": name, "enable.auto.commit": False, "isolation.level": "read_uncommitted"}
        self._group = broker.sandbox.enter_context(closing(Consumer(broker.client_settings() | settings)))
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
        """The controller confirms a new topic before the broker knows it."""
        known = self.broker.admin.list_topics(self.name, timeout=TIMEOUT).topics[self.name].partitions
        return len(known) == len(self.partitions) and not any(self.ends())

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
        """All records of a topic without transactions, in order per partition."""
        messages: list[Message] = []
        # A short wait lets the next partition's fetch begin soon.
        settings = {"group.id": "reader", "fetch.wait.max.ms": 10}
        with closing(Consumer(self.broker.client_settings() | settings)) as consumer:
            for partition, end in enumerate(self.ends()):
                consumer.assign([TopicPartition(self.name, partition, 0)])
                messages += consumer.consume(end, TIMEOUT) if end else []
        return messages

    def ends(self) -> list[int]:
        def end(partition: int) -> int:
            return self._group.get_watermark_offsets(TopicPartition(self.name, partition), ATTEMPT_TIMEOUT)[1]

        return retried("the end offsets", lambda: [end(partition) for partition in self.partitions])

    def committed(self) -> list[int]:
        """The group's offsets. A negative one means none."""
        places = [TopicPartition(self.name, partition) for partition in self.partitions]
        found = retried("the group's offsets", lambda: self._group.committed(places, ATTEMPT_TIMEOUT))
        return [place.offset for place in found]

    def await_committed(self, offsets: list[int] | None = None) -> None:
        """The default is the end of each partition."""
        expected = offsets or self.ends()
        until(f"the offsets {expected}", lambda: self.committed() == expected)

    def reset_offset(self, offset: int) -> None:
        (place,) = self._group.commit(offsets=[TopicPartition(self.name, 0, offset)], asynchronous=False)
        assert place.error is None, place.error

    def delete_before(self, offset: int) -> None:
        for answer in self.broker.admin.delete_records([TopicPartition(self.name, 0, offset)]).values():
            answer.result(TIMEOUT)
