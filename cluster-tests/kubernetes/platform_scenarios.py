"""Service account sign-in, the values for particular platforms, and an upgrade from each released chart."""

import json
import shlex

from kube import HERE, ORBIT, STATE, Release, documented, get, refused, run, shell, wait_for
from workload import Workload

ROOT = HERE.parents[1]
# 0.7.0, 0.8.0 and 0.9.0.
RELEASED_COMMITS = ("37919bdc", "1bef81ee", "f3745b77")
SHOP_WORKFLOW = {
    "name": "shop",
    "version": "1.0.0",
    "tasks": {"shop.echo": {"version": "1.0.0"}},
    "steps": [{"id": "echo", "task": "shop.echo", "input": "hello"}],
    "result": "${steps.echo.output}",
}


def service_account(_: Workload) -> None:
    refused("kubectl get --raw /openid/v1/jwks --as system:anonymous", "Forbidden")
    guide = documented("kubernetes.md", "Sign in with a service account")
    shell(guide.replace("./helm/orbit", shlex.quote(str(ROOT / "helm/orbit"))))

    def sessions() -> list[int]:
        return [worker["sessions"] for worker in ORBIT.orbit("workers")["workers"] if worker["worker_id"] == "shop"]

    wait_for("both replicas of the worker", lambda: sessions() == [2], seconds=60)
    deploy = "kubectl exec -i orbit-0 -- sh -c 'cat >/tmp/shop.yaml && orbit deploy /tmp/shop.yaml'"
    run(deploy, json.dumps(SHOP_WORKFLOW))
    assert "hello" in run("kubectl exec orbit-0 -- orbit start shop --wait")
    pods = get("pods -l app=shop-worker")["items"]
    assert not any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods)

    for account, task, error in [
        ("shop", "shop.echo", "UNAUTHENTICATED"),
        ("default --audience orbit", "shop.echo", "UNAUTHENTICATED"),
        ("shop --audience orbit", "ledger.write", "FORBIDDEN"),
    ]:
        token = run(f"kubectl create token {account}").strip()
        worker = f"orbit worker exec --token {token} --worker-id shop --task {task}@1.0.0 -- cat"
        refused(f"kubectl exec orbit-1 -- {worker}", error)
    run("kubectl delete deployment shop-worker")


def released_chart(_: Workload) -> None:
    """Kubernetes refuses changes to most fields of a StatefulSet, and to the pod of a Job."""
    for commit in RELEASED_COMMITS:
        upgrade_chart_of(commit)


def upgrade_chart_of(commit: str) -> None:
    archive = shlex.quote(str(STATE / "released.tgz"))
    run(f"git archive --output {archive} --prefix orbit/ {commit}:helm/orbit")
    release = Release(f"orbit-{commit}")
    # The cluster has no image with the old chart's default tag.
    run(f"helm install {release.name} {archive} --set replicas=1,shards=2,image.tag=next --wait")
    before = release.orbit("cluster")["cluster"], release.token()
    release.upgrade("--set image.tag= --wait-for-jobs")
    assert (release.orbit("cluster")["cluster"], release.token()) == before
    release.test()
    release.uninstall()


def platform_values(_: Workload) -> None:
    """Runs with ids like those that OpenShift assigns, further host names and a replaced variable."""
    values = {
        "replicas": 1,
        "shards": 2,
        "podSecurityContext": {"runAsUser": 1000680000, "runAsGroup": 0, "fsGroup": 1000680000},
        "extraHostNames": ["*.example.com", "192.0.2.1", "2001:db8::1"],
        "extraEnv": [{"name": "ORBIT_NODE_NAME", "value": "east-$(POD_NAME)"}],
    }
    release = Release("orbit-platform")
    release.install(f"--set-json {shlex.quote(json.dumps(values))} --wait")
    assert list(release.members()) == ["east-orbit-platform-0"]
    release.test()

    address = get(f"pod/{release.name}-0")["status"]["podIP"]
    url = f"http://[{address}]:7400" if ":" in address else f"http://{address}:7400"
    request = f"curl -gfsS {url}/v1/executions -H 'authorization: Bearer {release.token()}'"
    run(request)
    for host in ("orbit.example.com", "192.0.2.1", "[2001:db8::1]:7400"):
        run(f"{request} -H 'host: {host}'")
    refused(f"{request} -H 'host: orbit.example.org'", "403")
    release.uninstall()
