"""The Deployments of `orbit-relay from-kafka`."""

import pytest
from chart import CHART, helm, only, render
from test_relay import selects


def route(name: str) -> str:
    settings = {"topic": f"shop.{name}", "group": f"orbit-{name}", "webhook": name, "webhookSecret": f"{name}-hook"}
    return ",".join(f"relay.fromKafka.routes.{name}.{key}={value}" for key, value in settings.items())


VALID = f"relay.kafka.brokers={{a:9092,b:9092}},{route('orders')}"


def pod_and_flags(values: str) -> tuple[dict, dict]:
    pod = only("Deployment", render(values))["spec"]["template"]["spec"]
    return pod, dict(argument.partition("=")[::2] for argument in pod["containers"][0]["args"])


@pytest.mark.parametrize("values", ["relay.fromKafka=null", "relay.kafka=null", "relay.kafka.brokers={a:9092}"])
def test_there_is_no_relay_without_a_route(values: str) -> None:
    assert "relay" not in str(render(values))


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (route("orders"), "needs relay.kafka.brokers"),
        (f"{VALID},relay.kafka.saslMechanism=PLAIN", "needs both saslMechanism and saslSecret"),
        (f"{VALID},relay.kafka.saslSecret=user", "needs both saslMechanism and saslSecret"),
        (f"{VALID},relay.fromKafka.routes.other.topic=t", "webhookSecret"),
        (f"{VALID},{route('Not_A_Label')}", "Not_A_Label"),
    ],
)
def test_incomplete_values_are_refused(values: str, message: str) -> None:
    assert message in helm("template", "orbit", CHART, "--set", values, succeeds=False)


def test_a_route_becomes_flags() -> None:
    _, flags = pod_and_flags(f"{VALID},relay.fromKafka.routes.orders.deadLetter=refused,relay.kafka.tls=true")
    assert flags == {
        "--brokers": "a:9092,b:9092",
        "--kafka-tls": "",
        "--topic": "shop.orders",
        "--group": "orbit-orders",
        "--dead-letter": "refused",
        "--webhook": "http://orbit.workflows.svc:7400/hooks/orders",
        "--secret-file": "/etc/orbit/webhook/secret",
        "--health-listen": ":7405",
    }


def test_each_file_comes_from_its_secret() -> None:
    kafka = ("caSecret=ca", "clientCertSecret=cert", "saslMechanism=PLAIN", "saslSecret=user")
    values = [VALID, "tls.enabled=true,tls.existingSecret=tls", *(f"relay.kafka.{value}" for value in kafka)]
    pod, flags = pod_and_flags(",".join(values))
    (container,) = pod["containers"]
    folders = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    files = {
        f"{folders[volume['name']]}/{item['path']}": (volume["secret"]["secretName"], item["key"])
        for volume in pod["volumes"]
        for item in volume["secret"]["items"]
    }
    assert files == {
        flags["--secret-file"]: ("orders-hook", "secret"),
        flags["--ca"]: ("tls", "ca.crt"),
        flags["--kafka-ca"]: ("ca", "ca.crt"),
        flags["--kafka-client-cert"]: ("cert", "tls.crt"),
        flags["--kafka-client-key"]: ("cert", "tls.key"),
        flags["--sasl-password-file"]: ("user", "password"),
    }
    assert flags["--webhook"].startswith("https://")
    assert container["env"][0]["valueFrom"] == {"secretKeyRef": {"name": "user", "key": "username"}}


def test_each_route_reaches_the_nodes_and_has_its_own_pods() -> None:
    objects = render(f"{VALID},{route('payments')},serviceMonitor.enabled=true")
    (rule,) = (rule for rule in only("NetworkPolicy", objects)["spec"]["ingress"] if {"port": 7400} in rule["ports"])
    deployments = {item["metadata"]["name"]: item for item in objects if item["kind"] == "Deployment"}
    assert list(deployments) == ["orbit-from-kafka-orders", "orbit-from-kafka-payments"]
    for name, deployment in deployments.items():
        labels = deployment["spec"]["template"]["metadata"]["labels"]
        assert selects(rule["from"][0]["podSelector"], labels)
        selecting = [item for item in objects if selects(item.get("spec", {}).get("selector", {"": ""}), labels)]
        assert sorted((item["kind"], item["metadata"]["name"]) for item in selecting) == [
            ("Deployment", name),
            ("PodMonitor", name),
        ]
