"""The manual's KEDA recipe. Its query runs in `promtool test rules`."""

import re
import subprocess

import pytest
import yaml
from shipped import ROOT

RECIPE = re.search(r"```yaml\n(apiVersion: keda.*?)```", (ROOT / "docs/workers.md").read_text(), re.DOTALL)[1]
TRIGGER = yaml.safe_load(RECIPE)["spec"]["triggers"][0]["metadata"]


def node(name, leads, job="orbit", values="{}x10", **tasks):
    """The series of a node in a cluster with two shards."""
    target = f'job="{job}",instance="{name}"'
    series = {f'orbit_shard_leader{{{target},shard="{shard}"}}': int(shard in leads) for shard in (0, 1)}
    for state, count in tasks.items():
        series[f'orbit_tasks{{{target},task="pages.render",contract_version="1.0.0",state="{state}"}}'] = count
    return [{"series": labels, "values": values.format(value)} for labels, value in series.items()]


LOST = "{} stale"
CASES = {
    "busy": (node("a", [0], waiting=5, running=2, limited=90) + node("b", [1], waiting=1), 8),
    "idle": (node("a", [0]) + node("b", [1]), 0),
    "a follower is down": (node("a", [0, 1], waiting=5) + node("b", [], values=LOST), 5),
    "another cluster is busy": (node("a", [0, 1]) + node("c", [0, 1], job="staging", waiting=5), 0),
    "all scrapes fail": (node("a", [0, 1], values=LOST, waiting=5) + node("c", [0, 1], job="staging"), None),
    "the scrape of the busy leader fails": (node("a", [0], values=LOST, waiting=5) + node("b", [1]), None),
    "one of two busy leaders is missing": (node("a", [0], values=LOST, waiting=5) + node("b", [1], waiting=1), None),
    "a shard has no leader": (node("a", [0]) + node("b", []), None),
}


@pytest.mark.parametrize("name", CASES)
def test_the_query_has_a_value_only_if_it_covers_all_shards(tmp_path, name):
    inputs, expected = CASES[name]
    samples = [] if expected is None else [{"labels": "{}", "value": expected}]
    check = {"expr": TRIGGER["query"], "eval_time": "3m", "exp_samples": samples}
    case = {"interval": "1m", "input_series": inputs, "promql_expr_test": [check]}
    file = tmp_path / "test.yaml"
    file.write_text(yaml.safe_dump({"tests": [case]}))
    subprocess.run(["promtool", "test", "rules", file], check=True)


def test_keda_does_not_take_an_empty_result_for_zero():
    assert TRIGGER.get("ignoreNullValues") == "false"
