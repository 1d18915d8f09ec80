"""Certificates and keys as common tools write them. Each is accepted, or refused with the cause and the fix."""

import shlex
import shutil
import subprocess

import pytest
from orbit_nodes.process import HOST
from orbit_nodes.sandbox import ADMIN, DISCONNECTED, TIMEOUT, orbit, until
from pki import PEER_NAME

NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem"
NAMES = f"subjectAltName=DNS:{PEER_NAME},IP:{HOST}"
FILES = {"tls_cert": "cert.pem", "tls_key": "key.pem"}


def run(sandbox, *commands):
    for command in commands:
        subprocess.run(shlex.split(command), cwd=sandbox.directory, capture_output=True, check=True)


def refusal(sandbox, **settings):
    node = sandbox.node().start("dev", **settings)
    assert node.process.wait(TIMEOUT) == 2
    return node.log()


def list_workflows(sandbox, node):
    return orbit("list", address=f"https://{node.address()}", ca=sandbox.directory / "cert.pem", retry_for="1ms")


def start_with_client_ca(sandbox, ca):
    callers = sandbox.write("callers.toml", 'admin = [{id = "ops", client_cert = "ops"}]')
    return sandbox.dev(**ca.install(), auth_callers_file=callers, auth_client_ca=sandbox.write("cas.pem", ca.pem))


def test_appended_ca_is_loaded_or_the_file_is_refused(sandbox, ca, other_ca):
    node, client = start_with_client_ca(sandbox, ca), ca.client(other_ca.issue("ops"))
    for appended, cause in [
        (other_ca.der, "binary DER"),
        (other_ca.pem.replace("CERTIFICATE", "TRUSTED CERTIFICATE").encode(), "openssl x509 -in"),
        (b"$ " + other_ca.pem.encode(), "BEGIN or END line"),
    ]:
        sandbox.write("cas.pem", ca.pem.encode() + appended)
        node.await_log("cannot reload the certificates", "cas.pem", cause)
    with pytest.raises(DISCONNECTED):
        node.call(tls=client)
    sandbox.write("cas.pem", ca.pem + "\ufeff" + other_ca.pem)
    node.await_log("reloaded the certificates")
    assert node.call(tls=client).status == 200


def test_files_with_latin_1_bag_attributes_load_and_reload(sandbox, ca):
    def install():
        certificate = ca.issue()
        text = "Bag Attributes\n    friendlyName: M\xfcller\n" + certificate.key_pem + certificate.pem
        return certificate, sandbox.write("bundle.pem", text.encode("latin-1"))

    def served():
        with node.connect(ca.client()) as connection:
            return connection.sock.getpeercert(binary_form=True)

    first, bundle = install()
    node = sandbox.dev(tls_cert=bundle, tls_key=bundle, tls_ca=ca.file)
    assert served() == first.der
    renewed, _ = install()
    until("the new certificate", lambda: served() == renewed.der)


def test_plain_openssl_certificate_is_refused_with_advice_that_works(sandbox):
    create = f"openssl req -x509 {NEW_KEY} -out cert.pem -subj /CN={HOST}"
    run(sandbox, create)
    advice = "-addext basicConstraints=critical,CA:FALSE"
    assert advice in refusal(sandbox, **FILES, tls_ca="cert.pem")
    node = sandbox.dev(**FILES)
    assert advice in list_workflows(sandbox, node).stderr

    run(sandbox, f"{create} {advice}")
    assert "with a subjectAltName" in refusal(sandbox, **FILES, tls_ca="cert.pem")
    run(sandbox, f"{create} {advice} -addext {NAMES}")
    assert list_workflows(sandbox, sandbox.dev(**FILES, tls_ca="cert.pem")).returncode == 0


def test_version_1_certificate_is_refused_with_advice(sandbox, ca):
    sign = f"openssl x509 -req -in request -out cert.pem -CA {ca.file} -CAkey {ca.key_file}"
    run(sandbox, f"openssl req {NEW_KEY} -out request -subj /CN=ops", sign)
    text = subprocess.check_output(["openssl", "x509", "-text", "-in", sandbox.directory / "cert.pem"], text=True)
    if "Version: 1" not in text:
        run(sandbox, f"openssl req -x509v1 -in request -out cert.pem -CA {ca.file} -CAkey {ca.key_file}")
    assert "cert.pem is not usable: the certificate has X.509 version 1" in refusal(sandbox, **FILES)

    node, client = start_with_client_ca(sandbox, ca), ca.client()
    client.load_cert_chain(sandbox.directory / "cert.pem", sandbox.directory / "key.pem")
    with pytest.raises(DISCONNECTED):
        node.call(tls=client)
    node.await_log("refused a connection", "X.509 version 1", "-extfile")


@pytest.mark.parametrize("curve", ["secp256r1", "secp384r1"])
def test_keytool_key_is_accepted(sandbox, curve):
    assert shutil.which("keytool"), "this test needs a JDK; run scripts/deps"
    run(
        sandbox,
        f"keytool -genkeypair -keyalg EC -groupname {curve} -keystore store.p12 -storepass secret -dname CN=node"
        f" -ext san=dns:{PEER_NAME},ip:{HOST}",
        "openssl pkcs12 -in store.p12 -passin pass:secret -nodes -out cert.pem",
    )
    node = sandbox.dev(tls_cert="cert.pem", tls_key="cert.pem", tls_ca="cert.pem")
    assert list_workflows(sandbox, node).returncode == 0


def test_unusable_key_is_refused_with_its_cause(sandbox, ca):
    certificate = ca.issue()
    for command, chain, cause in [
        (f"openssl pkey -in {certificate.key_file} -aes128 -passout pass:secret", "", "it is encrypted"),
        ("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-521", "", "its type is not supported"),
        (f"openssl pkey -in {certificate.key_file}", ca.pem, "put its certificate before any CA"),
    ]:
        run(sandbox, f"{command} -out key.pem")
        sandbox.write("cert.pem", chain + certificate.pem)
        assert cause in refusal(sandbox, **FILES)


def test_expired_ca_in_the_chain_matters_only_if_it_is_needed(sandbox, ca):
    expired = ca.issue("old-ca", days=-1, is_ca=True)
    needless, needing = ca.issue(), expired.issue()
    needless.pem += expired.pem
    needing.pem += expired.pem
    assert 'its CA certificate "CN=old-ca" has expired' in refusal(sandbox, **ca.install(needing))
    node = sandbox.dev(**ca.install(needless), auth_admin_token=ADMIN)
    assert node.call(token=ADMIN, tls=ca.client()).status == 200
    assert "ignoring an expired CA" in node.log() and "expires soon" not in node.log()
