"""Switches the running release to TLS and rotates its certificates."""

import shlex
import ssl

from kube import ORBIT, STATE, Release, get, refused, run, wait_for, wait_for_output
from workload import Workload

NAMES = [
    "node.orbit.internal",
    "localhost",
    "orbit",
    "orbit.orbit.svc",
    "*.orbit-peers.orbit.svc.cluster.local",
    "*.orbit-gitops-peers.orbit.svc.cluster.local",
]
DIRECTORY = shlex.quote(str(STATE))
PODS = ["orbit-0", "orbit-1", "orbit-2"]


def issue(name: str) -> str:
    """Creates a CA and a node certificate, and returns the CA's certificate."""
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90"
    path = f"{DIRECTORY}/{name}"
    run(f"{request} -subj /CN={name}-ca -keyout {path}-ca.key -out {path}-ca.crt")
    run(
        f"{request} -subj /CN=orbit -keyout {path}.key -out {path}.crt -CA {path}-ca.crt -CAkey {path}-ca.key"
        " -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth"
        f" -addext subjectAltName=DNS:{',DNS:'.join(NAMES)}"
    )
    return (STATE / f"{name}-ca.crt").read_text()


def store(name: str, trusted: str) -> None:
    (STATE / "ca.crt").write_text(trusted)
    files = f"tls.crt={DIRECTORY}/{name}.crt,tls.key={DIRECTORY}/{name}.key,{DIRECTORY}/ca.crt"
    secret = run(f"kubectl create secret generic orbit-tls --from-file {files} --dry-run=client -o yaml")
    run("kubectl apply -f -", secret)


def serves(pod: str, name: str) -> bool:
    served = ssl.get_server_certificate((get(f"pod/{pod}")["status"]["podIP"], 7400), timeout=10)
    return served == (STATE / f"{name}.crt").read_text()


def enable_tls(load: Workload) -> None:
    ca = issue("old")
    store("old", ca)
    ORBIT.upgrade("--set tls.enabled=true,tls.existingSecret=orbit-tls,tls.optional=true")
    load.tls = ssl.create_default_context(cadata=ca)
    run("kubectl set env daemonset/worker ORBIT_ADDRESS=https://orbit:7400 ORBIT_CA=/ca/ca.crt")
    run("kubectl rollout status daemonset/worker")
    ORBIT.upgrade("--set tls.optional=false")
    refused("kubectl exec orbit-0 -- orbit list --address http://localhost:7400 --retry-for 1s", "")
    ORBIT.test()


def rotate_certificates(load: Workload) -> None:
    new = issue("new")
    both = (STATE / "old-ca.crt").read_text() + new
    store("old", both)
    for pod in PODS:
        wait_for_output(f"kubectl exec {pod} -- cat /etc/orbit/tls/ca.crt", new)
    load.tls = ssl.create_default_context(cadata=both)
    run("kubectl rollout restart daemonset/worker")
    run("kubectl rollout status daemonset/worker")
    store("new", both)
    wait_for("the new certificate", lambda: all(serves(pod, "new") for pod in PODS))
    store("new", new)
    # The replacement pod trusts only the new CA, and must connect to peers that have not restarted.
    run("kubectl delete pod orbit-2")


def gitops_install(_: Workload) -> None:
    """Applies `helm template` output, with existing Secrets and TLS. A second render must change nothing."""
    release = Release("orbit-gitops")
    values = "shards=2,auth.existingSecret=orbit-auth,tls.enabled=true,tls.existingSecret=orbit-tls"
    render = f"helm template {release.name} ./helm/orbit --skip-tests --set {values}"
    run("kubectl apply -f -", run(render))
    release.wait_healthy()
    run("kubectl diff -f -", run(render))
    assert release.orbit("cluster")["cluster"] != ORBIT.orbit("cluster")["cluster"]
    run("kubectl delete -f -", run(render))
