"""The relay over mutual TLS, as a client with only the rights that the manual names."""

from orbit_nodes.sandbox import ADMIN, until
from orbit_postgres.programs import Relay, relay_command, run
from pki import Certificate

CALLERS = """client = [
    {id = "relay", client_cert = "relay", workflows = ["order"], actions = ["start", "signal"]},
    {id = "resend", client_cert = "resend", workflows = ["order"], actions = ["read", "list"]},
]"""
ORDER = {"version": "1.0.0", "signals": {"paid": {}}, "steps": [{"id": "paid", "await": {"signal": "paid"}}]}


def test_the_relay_has_only_the_rights_of_its_certificate(sandbox, database):
    ca = Certificate(sandbox, "ca")
    callers = sandbox.write("callers.toml", CALLERS)
    node = sandbox.dev(auth_admin_token=ADMIN, auth_callers_file=callers, auth_client_ca=ca.file, **ca.install())
    for name in ("order", "payroll"):
        assert node.call("/v1/workflows", ORDER | {"name": name}, ADMIN, ca.client()).status < 300

    def credentials(name):
        certificate = ca.issue(name)
        return [f"--ca={ca.file}", f"--client-cert={certificate.file}", f"--client-key={certificate.key_file}"]

    since = database.value("SELECT now()").isoformat()
    database.run("SELECT orbit.start('payroll', 'p'), orbit.start('order', 'o'), orbit.signal('o', 'paid')")
    Relay(sandbox, [node], database, *credentials("relay"))
    expected = [("pending", "FORBIDDEN"), ("sent", None), ("sent", None)]
    until("the answers", lambda: database.run("SELECT state, error_code FROM orbit.outbox ORDER BY id") == expected)
    assert node.call("/v1/executions/p", None, ADMIN, ca.client()).status == 404

    # A start that Orbit has lost.
    database.run("UPDATE orbit.outbox SET execution_id = 'lost' WHERE id = 2")
    result = run([*relay_command([node], database.url("relay")), f"--resend-since={since}", *credentials("resend")])
    assert "start lost: a version of order lacks stable_keys" in result.stdout, result.stderr
