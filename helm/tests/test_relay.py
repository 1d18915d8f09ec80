"""The Deployment of `orbit-relay postgres`."""

import pytest
from chart import CHART, helm, only, render

ENABLED = "relay.postgres.enabled=true"
VALID = f"{ENABLED},relay.postgres.databaseSecret=db,relay.postgres.tokenSecret=relay"


def selects(selector: dict, labels: dict) -> bool:
    return selector.get("matchLabels", selector).items() <= labels.items()


@pytest.mark.parametrize("values", ["", "relay=null", "relay.postgres=null"])
def test_there_is_no_relay_by_default(values: str) -> None:
    assert "relay" not in str(render(values))


@pytest.mark.parametrize(("given", "missing"), [("tokenSecret", "databaseSecret"), ("databaseSecret", "tokenSecret")])
def test_both_secrets_are_required(given: str, missing: str) -> None:
    values = f"{ENABLED},relay.postgres.{given}=a"
    assert f"needs {missing}" in helm("template", "orbit", CHART, "--set", values, succeeds=False)


def test_the_relay_gets_its_own_token_and_only_the_ca() -> None:
    pod = only("Deployment", render(f"{VALID},tls.enabled=true,tls.existingSecret=tls"))["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    folders = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    files = {
        f"{folders[volume['name']]}/{item['path']}": (volume["secret"]["secretName"], item["key"])
        for volume in pod["volumes"]
        for item in volume["secret"]["items"]
    }
    flags = dict(argument.split("=") for argument in container["args"])
    assert files == {flags["--token-file"]: ("relay", "token"), flags["--ca"]: ("tls", "ca.crt")}
    assert flags["--addresses"] == "orbit.workflows.svc:7401"
    assert container["env"][0]["valueFrom"] == {"secretKeyRef": {"name": "db", "key": "url"}}


def test_the_relay_reaches_the_nodes_and_is_not_taken_for_one() -> None:
    objects = render(f"{VALID},serviceMonitor.enabled=true")
    labels = only("Deployment", objects)["spec"]["template"]["metadata"]["labels"]
    (rule,) = (rule for rule in only("NetworkPolicy", objects)["spec"]["ingress"] if {"port": 7401} in rule["ports"])
    assert selects(rule["from"][0]["podSelector"], labels)
    selecting = [item["kind"] for item in objects if selects(item.get("spec", {}).get("selector", {"": ""}), labels)]
    assert sorted(selecting) == ["Deployment", "PodMonitor"]
