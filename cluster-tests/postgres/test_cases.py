"""Every SDK passes cases.yaml, directly and through PgBouncer."""

import itertools
import json
import signal
from contextlib import contextmanager, nullcontext
from pathlib import Path
from string import Template

import pytest
import yaml
from orbit_nodes.sandbox import open_sandbox
from orbit_postgres.programs import LANGUAGES, Caller
from orbit_postgres.servers import HANG_IN_COMMIT

CASES = yaml.safe_load((Path(__file__).parent / "cases.yaml").read_text())
FIXTURES = LANGUAGES + ["python-sync"] * ("python" in LANGUAGES)
WALLETS = itertools.count()
GATE = 7
FAULTS = """
CREATE SEQUENCE calls;
CREATE FUNCTION fail(times integer, code text) RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN IF nextval('calls') <= times THEN RAISE 'failure on demand' USING ERRCODE = code; END IF; END $$;
CREATE TABLE at_commit (fault text);
GRANT INSERT ON at_commit TO shop;
CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.fault = 'conflict' THEN PERFORM fail(1, '40001');
    ELSE PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON at_commit DEFERRABLE INITIALLY DEFERRED
FOR EACH ROW EXECUTE FUNCTION at_commit()
"""
RESET = """
ALTER SEQUENCE calls RESTART;
UPDATE orbit.settings SET max_payload_bytes = DEFAULT, idle_timeout_ms = DEFAULT, lock_timeout_ms = DEFAULT
"""


@pytest.fixture(scope="module")
def shared(postgres):
    return postgres.bank(FAULTS)


@pytest.fixture(scope="module", params=itertools.product(FIXTURES, ("direct", "pooled")), ids="-".join)
def caller(request, shared, pooler, tmp_path_factory):
    language, route = request.param
    url = pooler.url(shared.name) if route == "pooled" else shared.url("shop")
    with open_sandbox(tmp_path_factory.mktemp(language)) as sandbox:
        caller = Caller(sandbox, language, url, pooled=route == "pooled")
        caller.isolation = "serializable" if route == "pooled" else "read committed"
        yield caller


class Case:
    """The disturbances are context managers. Each gets a function that sends the delivery, and its body receives."""

    def __init__(self, database, caller):
        self.database = database
        self.caller = caller
        self.wallet = next(WALLETS)
        self.key = f"key-{self.wallet}"
        self.names = {
            "key": self.key,
            "debit": f"SELECT move('', {self.wallet}, -5)",
            "credit": f"SELECT move('', {self.wallet}, 5)",
            "hang": HANG_IN_COMMIT,
            "gate": f"SELECT pg_advisory_xact_lock({GATE})",
            "isolation": caller.isolation,
        }

    def expand(self, value):
        return json.loads(Template(json.dumps(value)).safe_substitute(self.names))

    def script(self, members):
        return self.expand({"run": ["$debit"], "undo": ["$credit"]} | members)

    def deliver(self, action):
        if "apply" in action:
            call = ("apply", self.key, self.script(action["apply"]))
        else:
            call = ("revert", f"undo-{self.key}", {"idempotency_key": self.key} | action["revert"])
        with getattr(self, action.get("during", "undisturbed"))(lambda: self.caller.send(*call)):
            return self.caller.receive()

    def undisturbed(self, send):
        return nullcontext(send())

    def break_commit(self, send):
        send()
        return nullcontext(self.database.break_commit())

    @contextmanager
    def rival(self):
        """Another delivery of the step, through the SQL functions, that has not committed yet."""
        with self.database.connect() as rival:
            rival.execute("BEGIN")
            rival.execute(
                "SELECT orbit.begin_step(%s, '', '', '', %s)", [self.key, json.dumps(self.script({"note": "a"}))]
            )
            rival.execute(self.names["debit"])
            rival.execute("SELECT orbit.finish(%s, %s)", [self.key, json.dumps(self.script({"note": "rival"}))])
            yield rival
            rival.rollback()

    def rival_commits(self, send, end="COMMIT"):
        with self.rival() as rival:
            send()
            self.database.await_backend("transactionid")
            rival.execute(end)
        return nullcontext()

    def rival_rolls_back(self, send):
        return self.rival_commits(send, "ROLLBACK")

    @contextmanager
    def rival_stays(self, send):
        with self.rival():
            yield send()

    def freeze_and_compensate(self, send):
        self.database.run("SELECT pg_advisory_lock(%s)", GATE)
        send()
        self.database.await_backend("advisory")
        self.caller.process.send_signal(signal.SIGSTOP)
        try:
            self.database.run("SELECT pg_advisory_unlock(%s)", GATE)
            request = json.dumps({"idempotency_key": self.key, "unknown": True})
            assert self.database.run("SELECT * FROM orbit.begin_compensation('', '', %s)", request) == [(None, "null")]
        finally:
            self.caller.process.send_signal(signal.SIGCONT)
        return nullcontext()

    def check_ledger(self, expected):
        entries = self.database.run("SELECT cents FROM ledger WHERE wallet = %s ORDER BY cents", self.wallet)
        assert [cents for (cents,) in entries] == expected
        assert self.database.value("SELECT cents FROM wallets WHERE id = %s", self.wallet) == sum(expected)


def check_outcome(action, outcome):
    if "returns" in action:
        assert "output" in outcome, outcome
        output = outcome["output"]
        assert (output["note"] if isinstance(output, dict) else output) == action["returns"]
        return
    assert "code" in outcome, outcome
    found = [outcome["code"], "retryable" if outcome["retryable"] else "final"]
    found.append("unknown" if outcome["unknown"] else "known")
    for value, expected in zip(found, action["fails"], strict=False):
        assert value in expected.split("|"), outcome
    assert action.get("says", "") in outcome["message"]


@pytest.mark.parametrize("name", CASES)
def test_case(name, caller, shared):
    shared.run(RESET)
    case = Case(shared, caller)
    assert "ledger" in CASES[name][-1]
    for action in CASES[name]:
        if "sql" in action:
            shared.run(case.expand(action["sql"]))
        elif "ledger" in action:
            case.check_ledger(action["ledger"])
        else:
            check_outcome(action, case.deliver(action))
