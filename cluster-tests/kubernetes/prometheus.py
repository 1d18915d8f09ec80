"""A Prometheus that discovers the pods as the chart's ServiceMonitor describes, and evaluates the shipped rules."""

import json
import os
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from kube import HERE, run, wait_for

ADDRESS = "127.0.0.1:9090"
NODE_ALERTS = {"OrbitNodeDown", "OrbitNodeNotReady", "OrbitNodesMissing", "OrbitMachineShared"}


def scrape_config() -> dict[str, Any]:
    """Translates the ServiceMonitor, in place of the Prometheus Operator."""
    text = run("helm template orbit ./helm/orbit --set serviceMonitor.enabled=true -s templates/servicemonitor.yaml")
    monitor = json.loads(run("kubectl patch --local -f - --type merge -p {} -o json", text))["spec"]
    (endpoint,) = monitor["endpoints"]
    selector = ",".join(f"{key}={value}" for key, value in monitor["selector"]["matchLabels"].items())
    names = {"sourceLabels": "source_labels", "targetLabel": "target_label"}
    return {
        "job_name": "orbit",
        "kubernetes_sd_configs": [
            {
                "role": "endpoints",
                "kubeconfig_file": os.environ["KUBECONFIG"],
                "selectors": [{"role": "endpoints", "label": selector}],
            }
        ],
        "relabel_configs": [
            {"action": "keep", "source_labels": ["__meta_kubernetes_endpoint_port_name"], "regex": endpoint["port"]},
            *({names.get(key, key): value for key, value in rule.items()} for rule in endpoint["relabelings"]),
        ],
    }


class Prometheus:
    def query(self, query: str) -> list[dict[str, str]]:
        response = json.loads(run(f"curl -fsS http://{ADDRESS}/api/v1/query --data-urlencode query@-", query))
        return [series["metric"] for series in response["data"]["result"]]

    def wait_for(self, targets: int, alerts: dict[str, int]) -> None:
        """Waits for these numbers of targets and of pending alerts. helm/monitoring/tests checks when they fire."""

        def matches() -> bool:
            names = (series["alertname"] for series in self.query('ALERTS{job="orbit/orbit"}'))
            active = Counter(name for name in names if name in NODE_ALERTS)
            return active == alerts and len(self.query("up")) == len(self.query("orbit_ready == 1")) == targets

        wait_for(f"{targets} targets and the alerts {alerts}", matches, seconds=60)


@contextmanager
def prometheus() -> Iterator[Prometheus]:
    config = {
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
        "rule_files": [str(HERE.parents[1] / "helm/orbit/rules/alerts.yaml")],
        "scrape_configs": [scrape_config()],
    }
    with TemporaryDirectory() as directory:
        Path(directory, "prometheus.yml").write_text(json.dumps(config))
        command = ["prometheus", f"--web.listen-address={ADDRESS}", "--log.level=error"]
        with subprocess.Popen(command, cwd=directory) as process:
            try:
                yield Prometheus()
            finally:
                process.kill()
