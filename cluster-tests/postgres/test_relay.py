"""`orbit-relay postgres` between a real database and a real node."""

import json
import signal

import pytest
from orbit_nodes.relay import RELAY
from orbit_nodes.sandbox import ADMIN, WORKER, open_sandbox, until
from orbit_postgres.programs import Relay, await_delivery, await_status, deploy, relay_command, run
from orbit_postgres.servers import SCHEMA

INBOX = {
    "name": "inbox",
    "input": {"type": "object", "properties": {"cents": {"type": "integer"}}, "additionalProperties": True},
    "signals": {"note": {"type": "object"}, "end": {}},
    "steps": [{"id": "end", "await": {"signal": "end"}}],
}
KEYED = {
    "name": "keyed",
    "signals": {"paid": {}},
    "steps": [{"id": "paid", "await": {"signal": "paid", "key": "${input.key}"}}],
    "result": "${steps.paid.output}",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """One node for most tests, so their execution ids must differ."""
    with open_sandbox(tmp_path_factory.mktemp("node")) as sandbox:
        node = sandbox.dev()
        deploy(node, INBOX, KEYED)
        yield node


def exists(node, execution):
    return node.call(f"/v1/executions/{execution}").status == 200


def notes(node, execution):
    events = node.call(f"/v1/executions/{execution}/history?limit=1000").json()["events"]
    return [event["payload"]["n"] for event in events if event["type"] == "SignalReceived"]


def queue_notes(database, execution, count):
    database.run("SELECT orbit.start('inbox', %s)", execution)
    signals = "SELECT orbit.signal(%s, 'note', json_build_object('n', n)) FROM generate_series(0, %s - 1) n"
    database.run(signals, execution, count)


def rows(database):
    return database.run("SELECT state, error_code FROM orbit.outbox ORDER BY id")


def await_error(database, code):
    until(code, lambda: ("pending", code) in rows(database))


def test_only_committed_requests_take_effect_even_if_they_commit_late(sandbox, node, database):
    Relay(sandbox, [node], database, "--poll-interval=1h").await_leadership()
    with database.connect() as late, database.connect() as other:
        with late.transaction():
            late.execute("SELECT orbit.start('inbox', 'late')")
            with other.transaction(force_rollback=True):
                other.execute("SELECT orbit.start('inbox', 'rolled-back')")
            other.execute("SELECT orbit.start('inbox', 'early')")
            await_delivery(database)
            assert [exists(node, name) for name in ("late", "rolled-back", "early")] == [False, False, True]
        await_delivery(database)
    assert [exists(node, name) for name in ("late", "rolled-back")] == [True, False]


def test_polling_finds_requests_without_notifications(sandbox, node, database):
    database.run("UPDATE orbit.settings SET notify_relay = false")
    Relay(sandbox, [node], database).await_leadership()
    database.run("SELECT orbit.start('inbox', 'polled')")
    await_status(node, "polled", "RUNNING")


def test_payloads_and_options_arrive_unchanged(sandbox, node, database):
    Relay(sandbox, [node], database)
    deploy(node, INBOX | {"name": "versioned"}, INBOX | {"name": "versioned", "version": "2.0.0"})
    value = {"cents": 2**53 + 1, "text": "\0 \\ud800 '); -- <ü> 🚀", "large": "x" * 2_000_000}
    database.run("SELECT orbit.start('versioned', 'exact', %s, '1.0.0', 2, 'tenant ü')", json.dumps(value))
    await_status(node, "exact", "RUNNING")
    created = node.call("/v1/executions/exact/history").json()["events"][0]
    assert [created[name] for name in ("version", "priority", "fairness_key")] == ["1.0.0", 2, "tenant ü"]
    assert node.call("/v1/executions/exact/input").json() == value


def test_a_keyed_signal_waits_for_its_execution(sandbox, node, database):
    Relay(sandbox, [node], database)
    database.run("SELECT orbit.signal_key('keyed', 'paid', 'invoice 7/ü', '{\"cents\": 5}', ttl => '1 hour')")
    await_delivery(database)
    database.run("SELECT orbit.start('keyed', 'invoice', '{\"key\": \"invoice 7/ü\"}')")
    assert await_status(node, "invoice", "COMPLETED")["output"] == {"cents": 5}


def test_a_start_overtakes_an_earlier_signal_of_its_execution(sandbox, node, database):
    Relay(sandbox, [node], database)
    database.run("SELECT orbit.signal('overtaken', 'end')")
    await_error(database, "NOT_FOUND")
    database.run("SELECT orbit.start('inbox', 'overtaken')")
    await_status(node, "overtaken", "COMPLETED")


def test_signals_arrive_once_and_in_order_with_two_leaders(sandbox, node, database):
    # Postgres prefers a function of the search path if pg_catalog is listed after it. This one grants every lock.
    database.run("CREATE FUNCTION pg_try_advisory_lock(bigint) RETURNS boolean RETURN true")
    database.run(f"ALTER DATABASE {database.name} SET search_path = public, pg_catalog")
    relays = [Relay(sandbox, [node], database, index=index).await_leadership() for index in range(2)]
    database.run("BEGIN")
    for number in range(3):
        queue_notes(database, f"ordered-{number}", 80)
    database.run("COMMIT")
    await_delivery(database)
    assert [notes(node, f"ordered-{number}") for number in range(3)] == [list(range(80))] * 3
    assert sum(relay.metrics()['requests_total{kind="signal",result="sent"}'] for relay in relays) > 240


def test_requests_whose_marks_are_lost_count_once_even_after_a_deployment(sandbox, node, database):
    Relay(sandbox, [node], database)
    deploy(node, INBOX | {"name": "upgraded"})
    database.run("SELECT orbit.start('upgraded', 'repeated'), orbit.signal('repeated', 'note', '{\"n\": 1}')")
    await_delivery(database)
    deploy(node, INBOX | {"name": "upgraded", "version": "2.0.0"})
    database.run("UPDATE orbit.outbox SET state = 'pending'")
    await_delivery(database)
    assert rows(database) == [("sent", None)] * 2
    assert notes(node, "repeated") == [1]


def test_refused_requests_are_marked_and_others_continue(sandbox, node, database):
    relay = Relay(sandbox, [node], database, "--not-found-for=0s")
    calls = [
        ("start('inbox', 'taken')", None),
        ("start('inbox', 'taken', '{\"cents\": 1}')", "EXECUTION_EXISTS"),
        ("start('inbox', 'invalid', '{\"cents\": \"\\u0000 ü\"}')", "INVALID_INPUT"),
        ("start('inbox', 'huge-number', '{\"n\": 1e400}')", "INVALID_REQUEST"),
        ("start('inbox', 'deep', (repeat('[', 10001) || repeat(']', 10001))::json)", "INVALID_REQUEST"),
        ("signal('taken', 'typo')", "UNKNOWN_SIGNAL"),
        ("signal('taken', 'note', '7')", "INVALID_SIGNAL"),
        ("signal('taken', 'note', '{\"n\": 1}', 'same')", None),
        ("signal('taken', 'note', '{\"n\": 2}', 'same')", "DEDUP_CONFLICT"),
        ("signal('absent', 'end')", "NOT_FOUND"),
    ]
    database.run("SELECT " + ", ".join(f"orbit.{call}" for call, _ in calls))
    await_delivery(database)
    assert rows(database) == [("failed" if code else "sent", code) for _, code in calls]
    assert "cents" in database.value("SELECT error_message FROM orbit.outbox WHERE execution_id = 'invalid'")
    assert notes(node, "taken") == [1]
    metrics = relay.metrics()
    assert metrics["failed_requests"] == 8
    assert metrics['requests_total{kind="start",result="failed"}'] == 4

    database.run("SELECT orbit.start('inbox', 'absent'), orbit.retry(10)")
    await_status(node, "absent", "COMPLETED")


def test_signals_wait_for_their_execution_however_long_they_were_queued(sandbox, node, database):
    database.run("SELECT orbit.signal('tardy', 'note', '{\"n\": 1}')")
    database.run("UPDATE orbit.outbox SET queued_at = now() - interval '1 hour'")
    Relay(sandbox, [node], database)
    until("the first answer", lambda: rows(database) != [("pending", None)])
    assert rows(database) == [("pending", "NOT_FOUND")]
    assert node.call("/v1/executions", {"workflow": "inbox", "execution_id": "tardy"}).status < 300
    await_delivery(database)
    assert notes(node, "tardy") == [1]


def test_the_signals_of_an_absent_execution_share_one_wait_and_a_retry_renews_it(sandbox, node, database):
    database.run("SELECT orbit.signal('never', 'end') FROM generate_series(1, 3)")
    Relay(sandbox, [node], database, "--not-found-for=1s")
    await_delivery(database)
    assert rows(database) == [("failed", "NOT_FOUND")] * 3
    assert database.run("SELECT attempts FROM orbit.outbox WHERE id > 1") == [(1,), (1,)]
    database.run("SELECT orbit.retry(3)")
    await_delivery(database)
    assert database.value("SELECT attempts FROM orbit.outbox WHERE id = 3") > 1


def test_an_unknown_workflow_holds_up_only_its_own_executions(sandbox, node, database):
    database.run("""SELECT orbit.start('later', id), orbit.signal(id, 'end')
        FROM generate_series(1, 40) n, concat('later-', n) id""")
    database.run("UPDATE orbit.outbox SET queued_at = now() - interval '1 hour'")
    relay = Relay(sandbox, [node], database, "--concurrency=1")
    database.run("SELECT orbit.start('inbox', 'unhindered')")
    await_status(node, "unhindered", "RUNNING")
    await_error(database, "WORKFLOW_NOT_FOUND")
    assert relay.metrics()["oldest_pending_age_seconds"] >= 3600
    deploy(node, INBOX | {"name": "later"})
    await_delivery(database)
    assert set(rows(database)) == {("sent", None)}
    assert relay.metrics()["pending_requests"] == relay.metrics()["oldest_pending_age_seconds"] == 0


def test_an_outage_and_a_refused_token_lose_nothing(sandbox, database):
    node = sandbox.node()
    token = sandbox.write("token", "wrong-token-0123456789")
    relay = Relay(sandbox, [node], database, f"--token-file={token}")
    queue_notes(database, "patient", 2)
    await_error(database, "UNAVAILABLE")
    node.start("dev", auth_admin_token=ADMIN, auth_worker_token=WORKER).ready()
    deploy(node, INBOX, token=ADMIN)
    await_error(database, "UNAUTHENTICATED")
    assert relay.metrics()["pending_requests"] == 3
    sandbox.write("token", ADMIN)
    await_delivery(database)
    assert rows(database) == [("sent", None)] * 3


def test_a_standby_replaces_a_frozen_leader(sandbox, node, database):
    first = Relay(sandbox, [node], database).await_leadership()
    second = Relay(sandbox, [node], database, index=1)
    until("the standby", lambda: second.get("/readyz").status == 200)
    assert second.metrics()["leader"] == 0
    first.process.send_signal(signal.SIGSTOP)
    database.run("SELECT orbit.start('inbox', 'replaced')")
    await_status(node, "replaced", "RUNNING")
    first.process.send_signal(signal.SIGCONT)
    until("the old leader to stand by", lambda: "role=standby" in sandbox.log(first.name))
    second.process.terminate()
    assert second.process.wait() == 0
    first.await_leadership()


def test_the_relay_waits_for_its_schema(sandbox, node, postgres):
    database = postgres.create_database()
    relay = Relay(sandbox, [node], database)
    until("the advice", lambda: "apply the output of --print-schema" in sandbox.log(relay.name))
    assert relay.get("/readyz").status == 503
    assert relay.metrics()["database_up"] == 0
    assert run([RELAY, "postgres", "--print-schema"]).stdout == SCHEMA
    database.run(f"{SCHEMA}; GRANT USAGE ON SCHEMA orbit TO relay; GRANT ALL ON ALL TABLES IN SCHEMA orbit TO relay")
    relay.await_leadership()
    assert relay.get("/readyz").status == 200


@pytest.mark.parametrize(
    "restriction",
    ["REVOKE UPDATE ON orbit.outbox FROM relay", "ALTER DATABASE {} SET default_transaction_read_only = on"],
    ids=["revoked", "read-only"],
)
def test_a_relay_that_cannot_mark_requests_sends_none(sandbox, node, database, restriction):
    database.run("SELECT orbit.start('inbox', %s)", database.name)
    database.run(restriction.format(database.name))
    relay = Relay(sandbox, [node], database)
    until("the error", lambda: "cannot use the database" in sandbox.log(relay.name))
    assert not exists(node, database.name)
    assert "needs SELECT and UPDATE on orbit.outbox" in sandbox.log(relay.name)
    assert relay.get("/readyz").status == 503


def test_the_relay_refuses_a_pooler(node, database, pooler):
    result = run([*relay_command([node], pooler.url(database.name, "relay")), "--health-listen=127.0.0.1:0"])
    assert result.returncode == 1
    assert "needs a direct connection" in result.stderr


@pytest.mark.parametrize(
    ("flag", "message"),
    [
        ("--concurrency=0", "--concurrency must be"),
        ("--resend-since=yesterday", "use the form"),
        ("--resend-unstable", "needs --resend-since"),
        ("--database=postgresql://shop:hunter2@127.0.0.1:port", "--database: "),
        ("--typo", "not defined"),
        ("start", 'unexpected argument "start"'),
    ],
)
def test_a_wrong_command_line_is_explained(node, database, flag, message):
    result = run([*relay_command([node], database.url("relay")), "--health-listen=127.0.0.1:0", flag])
    assert result.returncode == 2
    assert message in result.stderr
    assert "hunter2" not in result.stderr
