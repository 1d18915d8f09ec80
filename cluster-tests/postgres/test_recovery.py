"""An operator's repairs debit nothing twice: a restore of Orbit, and a redrive after a prune."""

import json

from orbit_nodes.sandbox import orbit, until
from orbit_postgres.programs import (
    COMPENSATE,
    TASKS,
    Relay,
    await_delivery,
    await_status,
    deploy,
    relay_command,
    run,
    start_worker,
)
from orbit_postgres.servers import HANG_IN_COMMIT

FEE = {"name": "fee", "tasks": TASKS, "steps": [{"id": "debit", "task": "apply", "input": "${input}"}]}
ORDER = {
    "name": "order",
    "stable_keys": True,
    "tasks": TASKS,
    "workflows": {"fee": {"version": "1.0.0"}},
    "signals": {"approved": {}},
    "steps": [
        {"id": "approval", "await": {"signal": "approved"}},
        {"id": "debit", "after": ["approval"], "task": "apply", "input": "${input.debit}", "compensate": COMPENSATE},
        {"id": "fee", "after": ["debit"], "workflow": {"name": "fee"}, "input": "${input.fee}"},
    ],
}
UNSTABLE = ORDER | {"name": "unstable", "stable_keys": False}


def start(database, workflow, execution):
    scripts = {
        name: {"run": [f"SELECT move('{execution}', 1, {cents})"]} for name, cents in (("debit", -50), ("fee", -1))
    }
    database.run("SELECT orbit.start(%s, %s, %s)", workflow, execution, json.dumps(scripts))


def debits(database):
    return dict(database.run("SELECT reference, -sum(cents) FROM ledger GROUP BY 1"))


def command(node, *arguments):
    result = orbit(*arguments, address=f"http://{node.address()}")
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_a_restore_debits_nothing_twice(sandbox, database):
    old = sandbox.node().start(backup_target="backups").init()
    deploy(old, FEE, ORDER, UNSTABLE, UNSTABLE | {"name": "converted"})
    worker = start_worker(sandbox, [old], "go", database.url("shop"))
    relay = Relay(sandbox, [old], database)
    since = database.value("SELECT now()").isoformat()
    start(database, "unstable", "kept")
    await_delivery(database)
    deploy(old, ORDER | {"name": "converted", "version": "2.0.0"})
    backup = json.loads(command(old, "backup", "create", "--output=json"))["id"]
    # The restore point has `kept` before its signal. It has none of the others.
    executions = {"kept": None, "lost": "order", "risky": "unstable", "doubtful": "converted"}
    for execution, workflow in executions.items():
        if workflow:
            start(database, workflow, execution)
        database.run("SELECT orbit.signal(%s, 'approved')", execution)
        await_status(old, execution, "COMPLETED")
    await_delivery(database)
    for process in (old.process, worker, relay.process):
        process.kill()
        process.wait()

    new = sandbox.node().start(backup_target="backups")
    until("the new node", lambda: new.call("/livez", listener="health").status == 200)
    command(new, "backup", "restore", backup)
    assert new.ready().call("/v1/executions/lost").status == 404
    resend = [*relay_command([new], database.url("relay")), f"--resend-since={since}"]
    result = run(resend)
    assert result.returncode == 1
    assert result.stdout.splitlines() == [
        "left out: request 5, start risky: a version of unstable lacks stable_keys",
        "left out: request 7, start doubtful: a version of converted lacks stable_keys",
        "left out: request 6, signal risky: its execution's start is left out",
        "left out: request 8, signal doubtful: its execution's start is left out",
        "queued again: 3; starts that Orbit still has: 1",
    ]
    Relay(sandbox, [new], database)
    await_delivery(database)
    start_worker(sandbox, [new], "go", database.url("shop"))
    command(new, "cluster", "resume", "--yes")
    for execution in ("kept", "lost"):
        await_status(new, execution, "COMPLETED")
    assert debits(database) == dict.fromkeys(executions, 51)

    # On request, the others run again. Without stable keys that does debit twice, which is why they were left out.
    assert run([*resend, "--resend-unstable"]).returncode == 0
    for execution in ("risky", "doubtful"):
        await_status(new, execution, "COMPLETED")
    assert debits(database) == dict.fromkeys(executions, 51) | {"risky": 102}


def test_a_redrive_after_a_prune_debits_nothing_twice(sandbox, database):
    node = sandbox.dev(cluster_shards=1)
    deploy(node, FEE | {"steps": [FEE["steps"][0] | {"retry": {"max_attempts": 1}, "on_failure": "suspend"}]})
    start_worker(sandbox, [node], "go", database.url("shop"))
    script = {"run": ["SELECT move('fee', 1, -5)", HANG_IN_COMMIT]}
    command(node, "start", "fee", "--id=fee", f"--input={json.dumps(script)}")
    database.break_commit()

    def await_failure(code):
        until(code, lambda: code in node.call("/v1/executions/fee/history").text)

    await_failure("COMMIT_UNKNOWN")
    assert database.run("SELECT effects FROM orbit.prune('0')") == [(1,)]
    command(node, "redrive", "fee")
    await_failure("OUTPUT_PRUNED")
    assert debits(database) == {"fee": 5}
