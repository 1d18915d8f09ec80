"""Checks of the dashboards that need no cluster."""

import json
import re
from urllib.parse import parse_qs, quote, urlsplit

import dashboards
import pytest
from shipped import DASHBOARDS


def test_generated_files_are_current():
    current = {file.name: file.read_text() for file in dashboards.OUTPUT.iterdir()} == dashboards.render()
    assert current, "run helm/monitoring/dashboards.py and commit the result"


@pytest.mark.parametrize("name", DASHBOARDS)
def test_variables_and_link_labels_are_defined(name):
    board = DASHBOARDS[name]
    used = set(re.findall(r"\$\{?([a-z]+)", json.dumps(board)))
    assert used == {variable["name"] for variable in board["templating"]["list"]}
    for panel in board["panels"]:
        for label in re.findall(r"__field\.labels\.(\w+)", json.dumps(panel)):
            assert all("{{" + label + "}}" in target["legendFormat"] for target in panel["targets"])


def test_trace_links_encode_step_names():
    values = {"workflow": "order", "__field.labels.step": "poll#.ship[]", "__field.labels.code": "TIMEOUT"}

    def parameters(link):
        url = re.sub(r"\$\{([\w.]+):percentencode\}", lambda match: quote(values.get(match[1], "1")), link["url"])
        return parse_qs(urlsplit(url).query)

    (panel,) = (panel for panel in DASHBOARDS["workflow"]["panels"] if panel["title"] == "Attempts failed")
    tempo, jaeger = map(parameters, panel["fieldConfig"]["defaults"]["links"])
    assert json.loads(tempo["panes"][0])["traces"]["queries"][0]["query"] == (
        '{span.orbit.workflow.name="order" && span.orbit.step.name="poll#.ship[]" && span.error.type="TIMEOUT"}'
    )
    assert json.loads(jaeger["tags"][0])["orbit.step.name"] == "poll#.ship[]"
