"""A partition changes its owner: by a rebalance, a shutdown or a kill."""

import json
from threading import Event

from orbit_kafka.intake import Relay
from orbit_kafka.topic import Record, Topic
from orbit_nodes.process import kill
from orbit_nodes.sandbox import TIMEOUT, until


def test_signals_of_a_key_keep_their_order_through_a_rebalance(sandbox, broker, name, webhook, proxy):
    webhook.create(signal="event", execution_id="base64.decode(headers['kafka-key'])", start_input="{}")
    topic = Topic(broker, name, partitions=2)
    keys = [f"ordered-{index}" for index in range(4)]
    numbers = range(20)
    topic.produce(Record(json.dumps({"n": n}), key, index % 2) for n in numbers for index, key in enumerate(keys))
    release = Event()

    def hold_the_tenth_of_each_key(request):
        if request.offset // 2 == 9:
            release.wait(TIMEOUT)
        return request.forward()

    proxy.answer = hold_the_tenth_of_each_key
    first = Relay(sandbox, topic, proxy.url, "--session-timeout=10s")
    until("four concurrent requests", lambda: sum(offset // 2 == 9 for offset in proxy.offsets()) == 4)
    topic.await_committed([18, 18])
    assert len(proxy.requests) == 40

    second = Relay(sandbox, topic, proxy.url, "--session-timeout=10s", index=1)
    first.await_log("releasing partitions")
    release.set()
    topic.await_committed()

    for key in keys:
        assert webhook.signals(key) == [{"n": n} for n in numbers]
    # The first relay has finished and committed its requests in flight, so the second has repeated none.
    assert first.records() == {"sent": 60}
    assert second.records() == {"sent": 20}


def test_a_killed_relay_loses_nothing_and_starts_nothing_twice(sandbox, topic, webhook, proxy):
    webhook.create()
    topic.produce(Record(json.dumps({"n": n})) for n in range(10))
    killed = Event()

    def lose_one_request_and_one_answer(request):
        if killed.is_set() or request.offset not in (3, 5):
            return request.forward()
        if request.offset == 5:
            request.forward()
        killed.wait(TIMEOUT)
        return 502, ""

    proxy.answer = lose_one_request_and_one_answer
    relay = Relay(sandbox, topic, proxy.url, "--session-timeout=6s")
    until("nine executions", lambda: webhook.count() == 9 and relay.metrics()["pending_records"] == 2)
    topic.await_committed([3])
    kill(relay.process)
    killed.set()

    relay.start()
    topic.await_committed()
    assert relay.records() == {"sent": 1, "duplicate": 6}
    assert sorted(started["n"] for started in webhook.inputs()) == list(range(10))


def test_a_shutdown_finishes_the_requests_in_flight_and_begins_no_others(sandbox, topic, webhook, proxy):
    webhook.create()
    topic.produce([Record("{}")] * 6)
    release = Event()
    proxy.answer = lambda request: release.wait(TIMEOUT) and request.forward()
    relay = Relay(sandbox, topic, proxy.url, "--concurrency=2")
    until("two requests", lambda: len(proxy.requests) == 2)
    relay.process.terminate()
    relay.await_log("releasing partitions")
    release.set()

    assert relay.process.wait(TIMEOUT) == 0
    assert topic.committed() == [2]
    assert sorted(proxy.offsets()) == [0, 1]
