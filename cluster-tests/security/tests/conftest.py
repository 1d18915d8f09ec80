import pytest
from issuer import Issuer
from orbit_nodes.sandbox import open_sandbox
from pki import Certificate


@pytest.fixture
def sandbox(tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        yield sandbox


@pytest.fixture
def ca(sandbox):
    return Certificate(sandbox, "ca")


@pytest.fixture
def other_ca(sandbox):
    return Certificate(sandbox, "other-ca")


@pytest.fixture
def issuer(sandbox):
    return sandbox.serve(Issuer())
