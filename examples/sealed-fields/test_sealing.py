"""The recipe for sealed fields, on a real node."""

import json
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace

import pytest
from orbit_sdk import ExecutionFailed, Failure, SyncClient, Worker, testing
from sealing import Keys, Sealed, seal, unseal

IBAN = "DE02120300000000202051"
PAYOUT = """
name: payout
version: 1.0.0
timeout: 2m
tasks: {pay: {version: 1.0.0}}
steps: [{id: pay, task: pay, input: "${input}"}]
"""


@dataclass
class Payout:
    cents: int
    iban: Sealed


def test_only_the_handler_sees_a_field_until_its_key_is_destroyed(tmp_path, monkeypatch):
    monkeypatch.setenv("no_grpc_proxy", "127.0.0.1")
    keys, worker, paid = Keys(tmp_path), Worker(), []

    @worker.task("pay")
    def pay(payout: Payout):
        paid.append(unseal(keys, "iban", payout.iban))

    def payout_of(person):
        return Payout(120, seal(keys, person, "iban", IBAN))

    with testing.DevNode() as node, SyncClient(node.address) as client:
        node.run(worker)
        client.deploy(PAYOUT)
        execution = client.start("payout", payout_of("7"), id="first")
        assert not client.start("payout", payout_of("7"), id="first").created
        execution.result()
        history = json.dumps(list(execution.history()))
        assert paid == [IBAN] and IBAN not in history and payout_of("7").iban.sealed in history

        erased, other = payout_of("7"), payout_of("8")
        keys.destroy("7")
        with pytest.raises(ExecutionFailed, match="KEY_DESTROYED"):
            client.start("payout", erased).result()
        with pytest.raises(Failure, match="KEY_DESTROYED"):
            payout_of("7")
        client.start("payout", other).result()
        assert paid == [IBAN, IBAN]


@pytest.mark.parametrize("text", [IBAN, ""])
def test_a_seal_opens_only_unchanged_and_for_its_field_and_person(tmp_path, text):
    keys = Keys(tmp_path)
    with ThreadPoolExecutor() as pool:
        (value,) = set(pool.map(lambda _: seal(keys, "7", "iban", text), range(8)))
    assert unseal(keys, "iban", value) == text
    keys.get_or_create("8")
    for field, changes in [("name", {}), ("iban", {"key_id": "8"}), ("iban", {"sealed": value.sealed[4:]})]:
        with pytest.raises(Failure, match="SEAL_BROKEN"):
            unseal(keys, field, replace(value, **changes))


def test_destroying_is_repeatable_but_refuses_an_unknown_key(tmp_path):
    keys = Keys(tmp_path)
    with pytest.raises(KeyError, match="there is no key 7"):
        keys.destroy("7")
    assert keys.get_or_create("7")
    keys.destroy("7")
    keys.destroy("7")
