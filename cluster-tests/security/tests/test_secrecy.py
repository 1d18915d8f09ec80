import subprocess

import pytest
from orbit_nodes.sandbox import ADMIN, ECHO, ENVIRONMENT, TIMEOUT, WORKER, orbit, until

SECRET, WRONG = "cluster-secret-0be47a19", "wrong-token-c58d23f6"


def test_no_secret_is_logged_at_level_trace(sandbox, ca, issuer):
    certificate, tls = ca.issue(), ca.client()
    common = {"log_level": "trace", "cluster_secret": SECRET, "auth_admin_token": ADMIN, "auth_worker_token": WORKER}
    settings = common | ca.install(certificate) | issuer.settings(sandbox)
    node = sandbox.node().start(**settings, tls_optional="true", audit_file="audit.log").init(token=ADMIN, tls=tls)
    valid, invalid = issuer.token(), issuer.token(aud="other")
    until("a deployment", lambda: node.call("/v1/workflows", ECHO, valid, tls).status in (200, 201))
    remote = {"address": f"https://{node.address()}", "ca": ca.file}
    sandbox.worker(**remote, token=WORKER)
    assert orbit("start", "echo", "--wait", id="one", token=ADMIN, **remote).returncode == 0
    texts = []
    for token in (ADMIN, valid, WRONG, invalid):
        grpcurl = ["grpcurl", "-cacert", ca.file, "-H", f"authorization: Bearer {token}", node.address("grpc"), "list"]
        for result in (
            subprocess.run(grpcurl, env=ENVIRONMENT, capture_output=True, text=True, timeout=TIMEOUT, check=False),
            orbit("history", "one", output="json", token=token, **remote),
        ):
            assert (result.returncode == 0) == (token in (ADMIN, valid)), result
            texts += [result.stdout, result.stderr]
    # This node has no certificate, so the two use the cluster secret.
    sandbox.node().start(**common, cluster_seeds=node.address("peer")).ready()
    sandbox.write("callers.toml", f'admin = [{{id = "a", token = "{WRONG}"}}]')
    node.await_log("cannot reload the credentials")
    assert "TRACE" in node.log()
    texts += [sandbox.log(log.stem) for log in sandbox.directory.glob("*.log")]
    secrets = [ADMIN, WORKER, SECRET, WRONG, valid[-40:], invalid[-40:], certificate.key_pem.splitlines()[2]]
    assert [secret for secret in secrets if any(secret in text for text in texts)] == []


@pytest.mark.parametrize("command", ["server", "dev", "list", "worker exec", "bench"])
def test_help_shows_no_secret(command):
    names = ["ORBIT_TOKEN", "ORBIT_AUTH_ADMIN_TOKEN", "ORBIT_AUTH_WORKER_TOKEN", "ORBIT_CLUSTER_SECRET"]
    result = orbit(*command.split(), "--help", env=dict.fromkeys(names, SECRET))
    assert ("--data-dir" if command == "dev" else "token") in result.stdout
    assert SECRET not in result.stdout + result.stderr


@pytest.mark.parametrize("value", [SECRET, f'"{SECRET}', f'"{SECRET} x"', f'["{SECRET}"]'])
def test_configuration_errors_quote_no_secret(sandbox, value):
    node = sandbox.node().start(config=sandbox.write("orbit.toml", f"[auth]\nadmin_token = {value}\n"))
    assert node.process.wait(TIMEOUT) == 2
    assert "INVALID_CONFIG" in node.log() and SECRET not in node.log()
