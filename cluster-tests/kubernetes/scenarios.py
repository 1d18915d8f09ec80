"""Faults and operations on the release `orbit`. They follow docs/kubernetes-runbooks.md."""

import json
import re
from collections import Counter
from typing import Any

from kube import (
    HERE,
    ORBIT,
    Release,
    cluster,
    documented,
    get,
    machine_of,
    refused,
    run,
    shell,
    wait_for,
    wait_for_output,
    wait_unready,
)
from prometheus import prometheus
from workload import Workload

SERVERS = "pods -l app.kubernetes.io/instance=orbit,app.kubernetes.io/component=server"
INIT_LOG = "kubectl logs -l app.kubernetes.io/instance=orbit,app.kubernetes.io/component=init"
# Keeps a drained or lost machine's pod from joining another, so that each later fault hits only one node.
SEPARATE = "--set minMachines=3"


def images() -> set[str]:
    return {pod["spec"]["containers"][0]["image"] for pod in get(SERVERS)["items"]}


def containers() -> dict[str, Any]:
    return {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0] for pod in get(SERVERS)["items"]}


def install_with_late_dns() -> None:
    run("kubectl create namespace orbit")
    run("kubectl label namespace orbit pod-security.kubernetes.io/enforce=restricted")
    run("kubectl config set-context --current --namespace orbit")
    cluster("inside control-plane sh -c 'kill -STOP $(cat /run/coredns.pid)'")
    ORBIT.install(SEPARATE)
    wait_for_output(INIT_LOG, "check the cluster's DNS")
    for pod in range(3):
        wait_for_output(f"kubectl logs orbit-{pod}", "a seed is unreachable")
    cluster("inside control-plane sh -c 'kill -CONT $(cat /run/coredns.pid)'")
    ORBIT.wait_healthy()
    assert not any(container["restartCount"] for container in containers().values())
    assert len({machine_of(pod) for pod in containers()}) == 3
    ORBIT.test()
    workflow = (HERE / "workflow.yaml").read_text()
    run("kubectl exec -i orbit-0 -- sh -c 'cat >/tmp/ledger.yaml && orbit deploy /tmp/ledger.yaml'", workflow)
    run("kubectl apply -f cluster-tests/kubernetes/workers.yaml")
    run("kubectl rollout status daemonset/worker")


def first_workflow(_: Workload) -> None:
    assert "hello" in shell(documented("kubernetes.md", "Run a workflow"))
    run("kubectl delete deployment echo-worker")


def refused_changes(_: Workload) -> None:
    refused(ORBIT.upgrade_command("--set shards=8"), "set shards=16")
    refused(ORBIT.upgrade_command("--set replicas=1"), "orbit-1 is still a member")
    refused(ORBIT.upgrade_command("--set persistence.size=40Gi"), "Full disk")
    refused("kubectl exec orbit-0 -- sh -c 'unset ORBIT_TOKEN_FILE; orbit list'", "UNAUTHENTICATED")


def rolling_upgrade(_: Workload) -> None:
    ORBIT.upgrade("--set image.tag=next --wait-for-jobs")
    assert images() == {"orbit:next"}


def rollback(_: Workload) -> None:
    run("helm rollback orbit --wait --wait-for-jobs")
    assert "orbit:next" not in images()


def zombies(_: Workload) -> None:
    """Every task leaves an orphan. A few may have exited just now."""
    processes = run("kubectl exec daemonset/worker -- sh -c 'cat /proc/[0-9]*/stat; true'")
    assert processes.startswith("1 (orbit)") and processes.count(") Z ") < 4, processes


def missing_image(load: Workload) -> None:
    run(ORBIT.upgrade_command("--set image.repository=localhost/missing"))
    wait_for_output("kubectl describe pod orbit-2", 'Failed to pull image "localhost/missing')
    load.wait_for_progress()
    run("helm rollback orbit --wait")


def drain(load: Workload) -> None:
    first, second = machine_of("orbit-0"), machine_of("orbit-1")
    command = "kubectl drain --ignore-daemonsets --delete-emptydir-data"
    with prometheus() as monitor:
        run(f"{command} {first}")
        refused(f"{command} {second} --timeout=4s", "disruption budget")
        load.wait_for_progress()
        assert get("pod/orbit-0")["status"]["phase"] == "Pending"
        monitor.wait_for(targets=2, alerts={"OrbitNodesMissing": 1})
    run(f"kubectl uncordon {first} {second}")


def kill_container(_: Workload) -> None:
    before = containers()["orbit-1"]
    container = before["containerID"].removeprefix("containerd://")
    cluster(f"inside {machine_of('orbit-1')} ctr -n k8s.io tasks kill --signal SIGKILL {container}")
    wait_for("a restart", lambda: containers()["orbit-1"]["restartCount"] > before["restartCount"])


def lost_machine(load: Workload) -> None:
    machine = machine_of("orbit-2")
    cluster(f"off {machine}")
    wait_unready("orbit-2")
    load.wait_for_progress()
    run("kubectl delete pod orbit-2 --force")
    cluster(f"on {machine}")


def cut_link(load: Workload) -> None:
    machine, before = machine_of("orbit-0"), containers()["orbit-0"]
    cluster(f"cut {machine}")
    wait_unready("orbit-0")
    load.wait_for_progress()
    cluster(f"mend {machine}")
    ORBIT.wait_healthy()
    assert containers()["orbit-0"]["containerID"] == before["containerID"]


def lost_volume(_: Workload) -> None:
    """Loses the volume of the pod that the init Job addresses, and runs the Job again meanwhile."""
    lost = ORBIT.members()["orbit-0"]
    run("kubectl delete pvc data-orbit-0 --wait=false")
    run("kubectl delete pod orbit-0")
    run("kubectl delete job -l app.kubernetes.io/instance=orbit")
    run(ORBIT.upgrade_command(""))
    wait_for("the new node to join", lambda: len(ORBIT.orbit("cluster", pod=1)["nodes"]) == 4)
    run(f"kubectl exec orbit-1 -- orbit leave --node {lost} --lost")
    wait_for_output(INIT_LOG, "The cluster exists")


def lost_quorum(_: Workload) -> None:
    """Follows docs/quorum-recovery.md on a second release, because a recovery may lose acknowledged writes."""
    release = Release("orbit-quorum")
    release.install("--set shards=2")
    release.wait_healthy()
    release.test()
    old_cluster, executions = release.orbit("cluster")["cluster"], release.orbit("list", pod=1)["executions"]
    assert executions

    runbook = re.sub(
        r"orbit(?=-\d)|(?<=statefulset )orbit", release.name, documented("quorum-recovery.md", "On Kubernetes")
    )
    stop, dry_run, start = re.split(r"(?m)^(?=kubectl run|kubectl scale .*=3)", runbook)
    shell(stop)
    assert "WRITES LOST" in shell(dry_run)
    recovered = shell(dry_run.replace("--dry-run", "--yes"))
    assert "Succeeded" in recovered, recovered
    assert "WRITES LOST" in recovered, recovered
    assert "WRITES LOST" in shell(start), "the survivor has the stored report"

    release.wait_healthy()
    assert release.orbit("cluster")["cluster"] != old_cluster
    assert release.orbit("list")["executions"] == executions
    release.test()
    release.uninstall()


def scale(load: Workload) -> None:
    """Five replicas must fit on three machines beside the tainted control plane."""
    before = [container["containerID"] for container in containers().values()]
    with prometheus() as monitor:
        ORBIT.upgrade("--set replicas=5")
        ORBIT.wait_healthy(5)
        load.wait_for_progress()
        assert sorted(Counter(map(machine_of, containers())).values()) == [1, 2, 2]
        monitor.wait_for(targets=5, alerts={"OrbitMachineShared": 2})
    run("kubectl label pod orbit-3 orbit-4 orbit/serving-")
    for pod in ("orbit-4", "orbit-3"):
        run(f"kubectl exec orbit-0 -- orbit leave --node {ORBIT.members()[pod]}")
        wait_unready(pod)
    ORBIT.upgrade("--set replicas=3")
    run("kubectl delete pvc data-orbit-3 data-orbit-4")
    assert [container["containerID"] for container in containers().values()] == before


def reinstall(load: Workload) -> None:
    ORBIT.uninstall()
    refused("helm install orbit ./helm/orbit --set shards=8", "set shards=16")
    ORBIT.install(f"{SEPARATE} --wait --wait-for-jobs")
    load.find_service()


def full_disk(_: Workload) -> None:
    """Uses a second release in the same namespace, whose storage class has no volume at first."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "small"},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
        "allowVolumeExpansion": True,
    }
    run("kubectl apply -f -", json.dumps(storage_class))
    small = Release("orbit-small")
    small.install("--set replicas=1,shards=2,persistence.storageClass=small,persistence.size=512Mi")
    wait_for_output("kubectl describe pod orbit-small-0", "didn't find available persistent volumes")
    cluster("inside node-1 mount --mkdir -t tmpfs -o size=512m small /var/small")
    run("kubectl apply -f cluster-tests/kubernetes/small-volume.yaml")
    # The scheduler can miss a new volume, and then takes minutes to try the same pod again.
    wait_for("the volume", lambda: get("pv/small")["status"]["phase"] != "Pending")
    run("kubectl delete pod orbit-small-0")
    small.wait_healthy(1)
    small.test()
    assert small.token() != ORBIT.token()
    assert small.orbit("cluster")["cluster"] != ORBIT.orbit("cluster")["cluster"]

    free = int(cluster("inside node-1 df -m --output=avail /var/small").split()[1])
    cluster(f"inside node-1 fallocate -l {free - 40}M /var/small/filler")
    wait_for_output("kubectl exec orbit-small-0 -- orbit cluster", "full")
    refused("kubectl exec orbit-small-0 -- orbit start helm-test --retry-for 1s", "OVERLOADED")
    run("kubectl exec orbit-small-0 -- orbit delete --filter status=COMPLETED --yes")
    run("""kubectl patch pvc data-orbit-small-0 -p '{"spec":{"resources":{"requests":{"storage":"1Gi"}}}}'""")
    cluster("inside node-1 mount -o remount,size=1g /var/small")  # in place of a storage driver
    run("kubectl delete statefulset orbit-small --cascade=orphan")
    small.upgrade("--set persistence.size=1Gi")
    small.test()
    small.uninstall()
    shell(documented("kubernetes-runbooks.md", "Uninstall").replace("instance=orbit", "instance=orbit-small"))
    assert "orbit-small" not in run("kubectl get pod,pvc,secret -o name")
