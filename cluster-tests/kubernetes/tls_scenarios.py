"""Switches the running release to TLS and rotates its certificates."""

import shlex
import ssl

from kube import ORBIT, STATE, Release, get, refused, run, shell, wait_for, wait_for_output
from workload import Workload

NAMES = [
    "orbit",
    "orbit.orbit.svc",
    "*.orbit-peers.orbit.svc.cluster.local",
    "*.orbit-gitops-peers.orbit.svc.cluster.local",
]
DIRECTORY = shlex.quote(str(STATE))
PODS = ["orbit-0", "orbit-1", "orbit-2"]


def issue(name: str) -> str:
    """Creates a CA and a node certificate, and returns the CA's certificate."""
    shell(shlex.join(["orbit", "tls", "dev", name, *(f"--host={host}" for host in NAMES)]))
    return (STATE / name / "ca.pem").read_text()


def store(name: str, trusted: str) -> None:
    (STATE / "ca.crt").write_text(trusted)
    files = f"tls.crt={DIRECTORY}/{name}/node.pem,tls.key={DIRECTORY}/{name}/node-key.pem,{DIRECTORY}/ca.crt"
    secret = run(f"kubectl create secret generic orbit-tls --from-file {files} --dry-run=client -o yaml")
    run("kubectl apply -f -", secret)


def serves(pod: str, name: str) -> bool:
    served = ssl.get_server_certificate((get(f"pod/{pod}")["status"]["podIP"], 7400), timeout=10)
    return served == (STATE / name / "node.pem").read_text()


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
    both = (STATE / "old/ca.pem").read_text() + new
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
    tokens = (f"--from-file={key}=<(orbit token new)" for key in ("admin-token", "worker-token", "cluster-secret"))
    shell(f"kubectl create secret generic orbit-tokens {' '.join(tokens)}")
    values = "shards=2,auth.existingSecret=orbit-tokens,tls.enabled=true,tls.existingSecret=orbit-tls"
    render = f"helm template {release.name} ./helm/orbit --skip-tests --set {values}"
    run("kubectl apply -f -", run(render))
    release.wait_healthy()
    run("kubectl diff -f -", run(render))
    assert release.orbit("cluster")["cluster"] != ORBIT.orbit("cluster")["cluster"]
    run("kubectl delete -f -", run(render))
