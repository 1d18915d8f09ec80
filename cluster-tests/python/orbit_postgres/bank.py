"""Transfers between wallets while every process fails in turn, and an audit that trusts only the bank's own tables."""

import json
import random
import signal
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import psycopg
from orbit_nodes.process import Process, kill
from orbit_nodes.sandbox import DISCONNECTED, Node, Sandbox, until

from .programs import COMPENSATE, LANGUAGES, TASKS, Relay, deploy, start_worker
from .servers import Connection, PgBouncer, Postgres

CLIENTS = 32
WALLETS = 200
STEP_TIMEOUT_S = 1
# Longer than the attempts of a step together, so that its compensation overtakes the frozen delivery.
FREEZE_S = 4
PATIENCE_S = 180
FINAL = ("COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT")
# The protocol as it would be with an idempotency key alone: a compensation that finds nothing leaves nothing.
WITHOUT_BLOCKED = """
CREATE FUNCTION forget() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN DELETE FROM orbit.effects WHERE idempotency_key = NEW.idempotency_key; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER forget AFTER INSERT ON orbit.effects DEFERRABLE INITIALLY DEFERRED
FOR EACH ROW WHEN (NEW.state = 'blocked') EXECUTE FUNCTION forget()
"""
STEP = {
    "task": "apply",
    "timeout": f"{STEP_TIMEOUT_S}s",
    "retry": {"max_attempts": 2, "initial_delay": "100ms"},
    "compensate": COMPENSATE,
}
WORKFLOW = {
    "name": "transfer",
    "stable_keys": True,
    "tasks": TASKS,
    "signals": {"approved": {}},
    "steps": [
        {"id": "debit", "input": "${input.debit}", **STEP},
        {"id": "approval", "after": ["debit"], "await": {"signal": "approved"}},
        {"id": "credit", "after": ["approval"], "input": "${input.credit}", **STEP},
    ],
}


@dataclass(frozen=True)
class Transfer:
    id: str
    source: int
    target: int
    cents: int
    # One of: plain, rollback, cancel, slow, refuse.
    kind: str

    def input(self) -> str:
        debit = self._script(self.source, -self.cents)
        credit = self._script(self.target, self.cents)
        if self.kind == "slow":
            credit["run"].insert(0, f"SELECT pg_sleep({STEP_TIMEOUT_S * 1.2})")
        if self.kind == "refuse":
            credit["mode"] = "refuse"
        return json.dumps({"debit": debit, "credit": credit})

    def _script(self, wallet: int, cents: int) -> dict[str, Any]:
        move = f"SELECT move('{self.id}', {wallet}, {{}})"
        return {"run": [move.format(cents)], "undo": [move.format(-cents)]}


def plan(seed: int, count: int) -> list[Transfer]:
    """`count` transfers to commit, among others to roll back."""
    source = random.Random(seed)
    kinds = source.choices(("plain", "cancel", "slow", "refuse"), (78, 15, 2, 5), k=count) + ["rollback"] * (
        count // 10
    )
    source.shuffle(kinds)
    transfers = []
    for number, kind in enumerate(kinds):
        wallets = source.sample(range(WALLETS), 2)
        transfers.append(Transfer(f"t-{number}", wallets[0], wallets[1], source.randint(1, 10_000), kind))
    return transfers


class Bank:
    """Each language has a direct worker, and one behind PgBouncer with serializable transactions."""

    def __init__(self, sandbox: Sandbox, nodes: list[Node], seed: int, *scripts: str) -> None:
        self.sandbox = sandbox
        self.nodes = nodes
        self.seed = seed
        self.postgres = Postgres(sandbox)
        self.database = self.postgres.bank("UPDATE orbit.settings SET idle_timeout_ms = 2000", *scripts)
        self.pooler = PgBouncer(self.postgres)
        self.workers: dict[tuple[str, bool], Process] = {}
        self.statuses: dict[str, str] = {}
        self.faults: Counter[str] = Counter()
        self._random = random.Random(seed)
        self._progress = threading.Condition()
        self._is_over = False
        deploy(nodes[0], WORKFLOW)
        self.relays = [Relay(sandbox, nodes, self.database, index=index) for index in range(2)]
        for language in LANGUAGES:
            self._start_worker(language, False)
            self._start_worker(language, True)
        until("the workers", lambda: len(nodes[0].call("/v1/workers").json()["workers"]) == len(self.workers))

    def run(self, count: int, rounds: int, restart_node: Callable[[Node], object]) -> dict[str, Any]:
        """Runs each fault `rounds` times. The figures include the violations."""
        transfers = plan(self.seed, count)
        faults = self._faults(restart_node)
        names = [name for _ in range(rounds) for name in self._random.sample(sorted(faults), len(faults))]
        with ThreadPoolExecutor(CLIENTS) as pool:
            queue = iter(transfers)
            clients = [pool.submit(self._serve, partial(next, queue, None)) for _ in range(CLIENTS)]
            try:
                for number, name in enumerate(names):
                    # The last fifth has no faults, so that every late delivery arrives before the audit.
                    self._await_progress(count * 0.8 * (number + 1) / len(names))
                    faults[name]()
                    self.faults[name] += 1
                for client in clients:
                    client.result()
            finally:
                self._is_over = True
        return self._audit(transfers)

    def _await_progress(self, count: float) -> None:
        with self._progress:
            assert self._progress.wait_for(lambda: len(self.statuses) >= count, PATIENCE_S * 2), "no progress"

    def _faults(self, restart_node: Callable[[Node], object]) -> dict[str, Callable[[], object]]:
        return {
            "kill_worker": self._kill_worker,
            "freeze_worker": lambda: freeze(self.workers[self._random.choice(sorted(self.workers))]),
            "freeze_pooler": lambda: freeze(self.pooler.process),
            "kill_relay": self._kill_relay,
            "kill_node": lambda: restart_node(self._random.choice(self.nodes).kill()),
            "kill_postgres": self._kill_postgres,
        }

    def _start_worker(self, language: str, pooled: bool) -> None:
        url = self.pooler.url(self.database.name) if pooled else self.database.url("shop")
        self.workers[language, pooled] = start_worker(self.sandbox, self.nodes, language, url, pooled=pooled)

    def _kill_worker(self) -> None:
        victim = self._random.choice(sorted(self.workers))
        assert self.workers[victim].poll() is None, f"{victim} has crashed"
        kill(self.workers[victim])
        self._start_worker(*victim)

    def _kill_relay(self) -> None:
        leader = until("a leader", lambda: next((relay for relay in self.relays if relay.metrics()["leader"]), None))
        kill(leader.process)
        leader.start()

    def _kill_postgres(self) -> None:
        self.postgres.kill()
        self.database.close()
        self.postgres.start()

    def _serve(self, take: Callable[[], Transfer | None]) -> None:
        connection: Connection | None = None
        while not self._is_over and (transfer := take()):
            connection = self._order(connection, transfer)
            if transfer.kind != "rollback":
                status = self._follow(transfer)
                with self._progress:
                    self.statuses[transfer.id] = status
                    self._progress.notify()
        if connection:
            connection.close()

    def _order(self, connection: Connection | None, transfer: Transfer) -> Connection:
        """Repeats after a lost connection. The order's primary key tells whether that commit has happened."""

        def attempt() -> Connection | None:
            nonlocal connection
            with suppress(psycopg.OperationalError):
                if connection is None or connection.closed:
                    connection = self.database.connect()
                with connection.transaction(force_rollback=transfer.kind == "rollback"):
                    insert = "INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING"
                    if connection.execute(insert, [transfer.id]).rowcount:
                        requests = "SELECT orbit.start('transfer', %s, %s), orbit.signal(%s, 'approved')"
                        connection.execute(requests, [transfer.id, transfer.input(), transfer.id])
                return connection
            return None

        return until(f"the order {transfer.id}", attempt)

    def _follow(self, transfer: Transfer) -> str:
        deadline = time.monotonic() + PATIENCE_S
        must_cancel = transfer.kind == "cancel"
        node = random.Random(transfer.id)
        while time.monotonic() < deadline and not self._is_over:
            with suppress(*DISCONNECTED):
                if must_cancel:
                    response = node.choice(self.nodes).call(f"/v1/executions/{transfer.id}/cancel", {})
                    must_cancel = response.status not in (200, 202, 409)
                state = node.choice(self.nodes).call(f"/v1/executions/{transfer.id}/wait?timeout_ms=5000").json()
                if state.get("status") in FINAL:
                    return str(state["status"])
            time.sleep(0.02 if must_cancel else 0.1)
        return "UNFINISHED"

    def _executions(self) -> set[str]:
        found: set[str] = set()
        cursor = ""
        while True:
            page = self.nodes[0].call(f"/v1/executions?limit=1000{cursor}").json()
            found |= {execution["execution_id"] for execution in page["executions"]}
            if not page.get("next_cursor"):
                return found
            cursor = f"&cursor={page['next_cursor']}"

    def _audit(self, transfers: list[Transfer]) -> dict[str, Any]:
        run = self.database.run
        committed = [transfer for transfer in transfers if transfer.kind != "rollback"]
        ids = {transfer.id for transfer in committed}
        entries = defaultdict(list)
        for reference, wallet, cents in run("SELECT * FROM ledger"):
            entries[reference].append((wallet, cents))
        expected: Counter[int] = Counter()
        for transfer in committed:
            if self.statuses[transfer.id] == "COMPLETED":
                expected.update({transfer.source: -transfer.cents, transfer.target: transfer.cents})
        violations = {
            "wrong_balances": [wallet for wallet, cents in run("SELECT * FROM wallets") if cents != expected[wallet]],
            "wrong_entries": [t.id for t in committed if not is_booked_right(t, self.statuses[t.id], entries[t.id])],
            "wrong_orders": sorted(ids ^ {id for (id,) in run("SELECT id FROM orders")}),
            "wrong_executions": sorted(ids ^ self._executions()),
            "unfinished": [id for id, status in self.statuses.items() if status not in FINAL],
            "crashed_workers": [name for name, process in self.workers.items() if process.poll() is not None],
        }
        for id in violations["wrong_entries"][:5]:
            history = self.nodes[0].call(f"/v1/executions/{id}/history").text
            effects = run("SELECT * FROM orbit.effects WHERE execution_id = %s", id)
            self.sandbox.write(f"{id}.log", f"{history}\neffects: {effects}\nledger: {entries[id]}\n")
        return {
            "transfers": len(committed),
            "rolled_back": len(transfers) - len(committed),
            "statuses": dict(sorted(Counter(self.statuses.values()).items())),
            "faults": dict(sorted(self.faults.items())),
            "effects": dict(run("SELECT state, count(*) FROM orbit.effects GROUP BY 1 ORDER BY 1")),
            "late_steps_refused": self.sandbox.log("postgres").count("is blocked, so the step cannot run"),
            "violations": {name: {"count": len(ids), "first": ids[:5]} for name, ids in violations.items() if ids},
        }


def is_booked_right(transfer: Transfer, status: str, entries: list[tuple[int, int]]) -> bool:
    """A completed transfer has each leg once. Any other has each leg not at all, or once with its reversal."""
    for wallet, cents in ((transfer.source, -transfer.cents), (transfer.target, transfer.cents)):
        booked = sorted(amount for owner, amount in entries if owner == wallet)
        if booked not in ([[cents]] if status == "COMPLETED" else [[], sorted([cents, -cents])]):
            return False
    return True


def freeze(process: Process) -> None:
    process.send_signal(signal.SIGSTOP)
    time.sleep(FREEZE_S)
    process.send_signal(signal.SIGCONT)
