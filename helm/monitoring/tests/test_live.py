"""Runs the queries of the dashboards and alerts against a Prometheus that scrapes a real cluster."""

import math
import re
import subprocess
from string import Template

import pytest
from orbit_nodes.sandbox import Sandbox
from shipped import ALERTS, DASHBOARDS
from stack import Stack, eventually, http

VARIABLES = {"job": "test", "workflow": "order", "task": ".*", "__rate_interval": "5m"}
PANELS = {f"{name}: {panel['title']}": panel for name, board in DASHBOARDS.items() for panel in board["panels"]}
# A healthy cluster can report zero here. Every other query must return a positive value.
MAY_BE_ZERO = {
    "overview: Leaderless shards",
    "overview: Broken executions",
    "overview: Schedule skips and failed starts",
    "overview: Overdue schedules",
    "queues: Undelivered messages",
    "queues: Oldest undelivered message",
    "cluster: Leader changes",
    "cluster: Follower lag",
    "cluster: Apply lag",
    "cluster: Executions in memory",
    "cluster: Clock offset",
    "cluster: Backup running",
    "cluster: Backups failing",
    "cluster: Paused",
    "cluster: Placement",
}
# The test cluster does not use TLS.
NOT_EXPORTED = {"orbit_tls_certificate_expiry_timestamp_seconds", "orbit_tls_certificate_lifetime_seconds"}


@pytest.fixture(scope="module")
def stack(tmp_path_factory):
    directory = tmp_path_factory.mktemp("stack")
    try:
        with Sandbox(directory) as sandbox:
            yield Stack(sandbox)
    finally:
        for log in directory.glob("*.log"):
            print(f"End of {log}:\n{log.read_text()[-3000:]}")


@pytest.mark.parametrize("name", PANELS)
def test_panel_has_data(stack, name):
    def check():
        for target in PANELS[name]["targets"]:
            query = Template(target["expr"]).substitute(VARIABLES)
            assert not re.search(r"\b(or|vector|absent)\b", query), "a fallback would hide missing data"
            result = stack.query(query)
            values = [float(series["value"][1]) for series in result]
            assert values and all(map(math.isfinite, values)), f"{query}: {result}"
            assert name in MAY_BE_ZERO or max(values) > 0, query
            legend = set(re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", "")))
            assert all(series["metric"].keys() == legend for series in result), f"{query}: {result}"

    eventually(check, stack.deadline)


@pytest.mark.parametrize("name", DASHBOARDS)
def test_variables_have_values(stack, name):
    def check():
        for variable in DASHBOARDS[name]["templating"]["list"]:
            if variable["type"] == "query":
                query = Template(variable["query"]).substitute(VARIABLES)
                selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", query).groups()
                values = stack.prometheus(f"label/{label}/values", {"match[]": selector})
                assert any(re.fullmatch(VARIABLES[label], value) for value in values), query

    eventually(check, stack.deadline)


@pytest.mark.parametrize("name", ALERTS)
def test_alert_uses_existing_metrics_and_labels(stack, name):
    expression = ALERTS[name]["expr"]
    labels = {label for group in re.findall(r"\b(?:by|on) \((.*?)\)", expression) for label in group.split(", ")}
    # A metric after `and on (…)` only filters, so it needs only those labels.
    filters = {metric: set(on.split(", ")) for on, metric in re.findall(r"and on \((.*?)\) (orbit_\w+)", expression)}

    def check():
        for metric in set(re.findall(r"\borbit_\w+", expression)) - NOT_EXPORTED:
            matchers = "".join(re.findall(metric + r"\{(.*?)\}", expression))
            needed = filters.get(metric, labels) | set(re.findall(r'(\w+)[=!~]+"', matchers))
            assert any(needed <= series["metric"].keys() for series in stack.query(metric)), f"{metric} with {needed}"

    eventually(check, stack.deadline)


def test_stuck_execution_activates_alerts(stack):
    def check():
        assert stack.query('ALERTS{alertname="OrbitNoWorkers",task="unserved"}')
        assert stack.query('ALERTS{alertname="OrbitExecutionsSuspended"}')
        assert {rule["health"] for group in stack.prometheus("rules")["groups"] for rule in group["rules"]} == {"ok"}

    eventually(check, stack.deadline)


def test_metrics_pass_promtool(stack):
    for target in stack.targets:
        metrics = http("GET", f"http://{target}/metrics").content
        subprocess.run(["promtool", "check", "metrics"], input=metrics, check=True)
