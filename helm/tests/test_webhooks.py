"""The webhook port, with its Service, Ingress and NetworkPolicy."""

import pytest
from chart import CHART, helm, only, render, server, variables

ENABLED = "webhooks.enabled=true"
INGRESS = f"{ENABLED},webhooks.ingress.host=hooks.example"


@pytest.mark.parametrize("values", ["", "webhooks=null"])
def test_nothing_is_exposed_by_default(values: str) -> None:
    assert "webhooks" not in str(render(values)).lower()


def test_only_the_webhook_port_faces_the_internet() -> None:
    objects = render(f"{ENABLED},webhooks.service.type=LoadBalancer,webhooks.ingress=null")
    (public,) = (item for item in objects if item.get("spec", {}).get("type") == "LoadBalancer")
    assert public["spec"]["ports"] == [{"name": "http", "port": 7404, "targetPort": "webhooks"}]
    assert {"name": "webhooks", "containerPort": 7404} in server(objects)["containers"][0]["ports"]
    assert variables(objects)["ORBIT_WEBHOOKS_LISTEN"] == "[::]:7404"
    rules = only("NetworkPolicy", objects)["spec"]["ingress"]
    assert [rule for rule in rules if "from" not in rule] == [{"ports": [{"port": 7404}]}]
    assert all(item["kind"] != "Ingress" for item in objects)


def test_ingress_routes_webhooks_and_callbacks_to_that_port() -> None:
    objects = render(f"{INGRESS},webhooks.ingress.tlsSecret=cert,webhooks.ingress.className=public")
    spec = only("Ingress", objects)["spec"]
    assert (spec["ingressClassName"], spec["tls"]) == ("public", [{"hosts": ["hooks.example"], "secretName": "cert"}])
    routes = {path["path"]: path["backend"]["service"]["name"] for path in spec["rules"][0]["http"]["paths"]}
    assert routes == {"/hooks": "orbit-webhooks", "/v1/callbacks": "orbit-webhooks"}
    assert variables(objects)["ORBIT_WEBHOOKS_PUBLIC_URL"] == "https://hooks.example"


def test_tls_covers_the_webhook_service() -> None:
    objects = render(f"{ENABLED},tls.enabled=true,tls.certManager.issuerRef.name=ca")
    assert "orbit-webhooks.workflows.svc" in only("Certificate", objects)["spec"]["dnsNames"]
    (service,) = (item for item in objects if item["metadata"]["name"] == "orbit-webhooks")
    assert service["spec"]["ports"][0]["appProtocol"] == "https"


def test_url_and_sources_can_be_chosen() -> None:
    objects = render(f"{INGRESS},webhooks.publicUrl=http://a.example,networkPolicy.webhooks[0].ipBlock.cidr=10.0.0.0/8")
    assert variables(objects)["ORBIT_WEBHOOKS_PUBLIC_URL"] == "http://a.example"
    assert only("NetworkPolicy", objects)["spec"]["ingress"][-1]["from"] == [{"ipBlock": {"cidr": "10.0.0.0/8"}}]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ("webhooks.ingress.host=hooks.example", "set webhooks.enabled=true"),
        (f"{ENABLED},webhooks.ingress.host=https://hooks.example", "/webhooks/ingress/host"),
        ("webhooks.publicUrl=hooks.example", "/webhooks/publicUrl"),
        (f"{ENABLED},config.webhooks.listen=127.0.0.1:1", "managed by the chart"),
    ],
)
def test_contradictory_values_are_refused(values: str, message: str) -> None:
    assert message in helm("template", "orbit", CHART, "--set", values, succeeds=False)
