"""Tests of the values that fit the chart to a cluster's network, scheduler, mesh and security policy."""

import shutil
import subprocess
from urllib.parse import unquote

import pytest
from chart import CHART, HERE, only, render, server, variables

TLS = "tls.enabled=true,tls.certManager.issuerRef.name=ca"


def resource_attributes(objects):
    pairs = (pair.split("=") for pair in variables(objects)["OTEL_RESOURCE_ATTRIBUTES"].split(","))
    return {key: unquote(value) for key, value in pairs}


def services(objects):
    return {item["metadata"]["name"]: item["spec"] for item in objects if item["kind"] == "Service"}


def test_listeners_accept_both_families():
    listeners = {value for name, value in variables(render()).items() if name.endswith("_LISTEN")}
    assert listeners == {f"[::]:{port}" for port in range(7400, 7404)}


def test_only_the_client_service_becomes_dual_stack():
    """A second family on the peer Service could give Prometheus two targets for each pod."""
    found = services(render("service.ipFamilyPolicy=RequireDualStack,service.ipFamilies={IPv6,IPv4}"))
    assert (found["orbit"]["ipFamilyPolicy"], found["orbit"]["ipFamilies"]) == ("RequireDualStack", ["IPv6", "IPv4"])
    assert not found["orbit-peers"].keys() & {"ipFamilyPolicy", "ipFamilies"}


def test_extra_env_replaces_every_managed_variable():
    replacements = dict.fromkeys(variables(render()), "replaced")
    extra = [{"name": name, "value": value} for name, value in replacements.items()]
    assert variables(render({"extraEnv": extra})) == replacements


def test_references_in_and_to_extra_env_expand():
    extra = [
        {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        {"name": "ORBIT_PEER_ADVERTISE", "value": "$(POD_IP):7402"},
        {"name": "ORBIT_CLUSTER_NAME", "value": "$(ORBIT_CLUSTER_NAME)-east"},
        {"name": "ORBIT_ADDRESS", "valueFrom": {"configMapKeyRef": {"name": "a", "key": "b"}}},
        {"name": "MEMORY_LIMIT", "value": "500000000"},
    ]
    found = variables(render({"extraEnv": extra}))
    assert found["ORBIT_PEER_ADVERTISE"] == "<POD_IP>:7402"
    assert found["ORBIT_CLUSTER_NAME"] == "orbit-east"
    assert found["ORBIT_ADDRESS"] == "<ORBIT_ADDRESS>"
    assert found["ORBIT_LIMITS_MEMORY_BYTES"] == "500000000"


@pytest.mark.parametrize(("values", "minimum"), [("", None), ("minMachines=3", 3)])
def test_spread_ignores_tainted_machines(values, minimum):
    machines, zones = server(render(values))["topologySpreadConstraints"]
    assert machines["nodeTaintsPolicy"] == zones["nodeTaintsPolicy"] == "Honor"
    # Kubernetes allows minDomains only with DoNotSchedule.
    assert (machines.get("minDomains"), zones.get("minDomains")) == (minimum, None)


def test_openshift_assigns_the_ids_of_all_pods():
    objects = render("openShift=true")
    for pod in (server(objects), only("Job", objects)["spec"]["template"]["spec"], only("Pod", objects)["spec"]):
        assert pod["securityContext"]["runAsNonRoot"]
        for context in (pod["securityContext"], pod["containers"][0]["securityContext"]):
            assert not context.keys() & {"runAsUser", "runAsGroup", "fsGroup"}


@pytest.mark.parametrize(
    ("values", "http", "grpc"),
    [
        ("", "http", "grpc"),
        (TLS, "https", "https"),
        (f"{TLS},tls.optional=true", "tcp", "tcp"),
        (f"{TLS},service.appProtocols.http=,service.appProtocols.grpc=HTTP2", "http", "HTTP2"),
    ],
)
def test_a_mesh_sees_one_correct_protocol_per_port(values, http, grpc):
    """Istio takes a port's appProtocol, or else its name."""
    ports = (port for service in services(render(values)).values() for port in service["ports"])
    protocols = {(port["port"], port.get("appProtocol", port["name"])) for port in ports}
    assert protocols == {(7400, http), (7401, grpc), (7402, "tcp"), (7403, "http")}


def test_extra_host_names_reach_the_node_and_the_certificate():
    names, addresses = ["*.example.com", "10.example.com", "cafe"], ["192.0.2.1", "2001:db8::1", "::ffff:192.0.2.1"]
    objects = render(f"{TLS},extraHostNames={{{','.join(addresses + names)}}}")
    assert variables(objects)["ORBIT_HTTP_NAMES"].split(",")[-6:] == addresses + names
    certificate = only("Certificate", objects)["spec"]
    assert (certificate["dnsNames"][-3:], certificate["ipAddresses"]) == (names, addresses)
    assert not set(certificate["dnsNames"]) & set(addresses)


@pytest.mark.parametrize("namespace", ["staging", "production"])
def test_otlp_resource_names_the_namespace(namespace):
    found = resource_attributes(render(namespace=namespace))
    assert found["service.namespace"] == found["k8s.namespace.name"] == namespace
    assert found["k8s.pod.name"] == "<POD_NAME>"


def test_resource_attributes_are_added_encoded_and_removed():
    found = resource_attributes(render({"otlp": {"resourceAttributes": {"a": "b, c=1+1%", "service.namespace": ""}}}))
    assert found["a"] == "b, c=1+1%"
    assert "service.namespace" not in found and "k8s.namespace.name" in found


@pytest.fixture(scope="module", params=["37919bdc", "1bef81ee", "f3745b77"], ids=["0.7.0", "0.8.0", "0.9.0"])
def released(request, tmp_path_factory):
    root, directory, commit = HERE.parents[1], tmp_path_factory.mktemp("released"), request.param
    archive = subprocess.run(["git", "archive", f"{commit}:helm/orbit"], cwd=root, capture_output=True, check=True)
    subprocess.run(["tar", "-xC", directory], input=archive.stdout, check=True)
    return directory


@pytest.mark.parametrize("values", ["", f"{TLS},replicas=5,persistence.storageClass=fast,commonLabels.a=b"])
def test_upgrade_with_released_values_changes_no_immutable_field(released, tmp_path, values):
    """`helm upgrade --reuse-values` renders the new templates with the old chart's defaults."""
    chart = shutil.copytree(CHART, tmp_path / "orbit")
    shutil.copy(released / "values.yaml", chart)
    old, new = (only("StatefulSet", render(values, chart=each))["spec"] for each in (released, chart))
    assert old | {"template": None} == new | {"template": None}
