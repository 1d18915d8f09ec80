import shutil

import pytest
from orbit_nodes.sandbox import ADMIN, Sandbox


@pytest.fixture
def node(tmp_path):
    """A node that requires a token."""
    with Sandbox(tmp_path) as sandbox:
        node = sandbox.dev(auth_admin_token=ADMIN)
        yield node
    assert "panicked" not in node.log()
    # RocksDB preallocates its files.
    shutil.rmtree(tmp_path / node.name)


@pytest.fixture
def document(node, tmp_path):
    """The OpenAPI document as the node serves it."""
    return node.sandbox.write("openapi.json", node.call("/v1/openapi.json", token=ADMIN).text)
