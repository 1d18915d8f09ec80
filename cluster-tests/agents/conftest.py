import asyncio
import inspect
import os

import pytest
from orbit_agents.programs import QUIET
from orbit_agents.provider import Provider
from orbit_nodes.sandbox import open_sandbox

os.environ |= QUIET | {"no_proxy": "127.0.0.1", "no_grpc_proxy": "127.0.0.1"}


def pytest_pyfunc_call(pyfuncitem):
    """Runs coroutine tests, with a limit that turns a hang into a failure."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj) or pyfuncitem.get_closest_marker("anyio"):
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(pyfuncitem.obj).parameters}
    asyncio.run(asyncio.wait_for(pyfuncitem.obj(**arguments), 120))
    return True


@pytest.fixture(scope="session")
def shared(tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp("shared")) as sandbox:
        yield sandbox


@pytest.fixture(scope="session")
def provider(shared):
    return shared.serve(Provider())


@pytest.fixture(scope="session")
def node(shared):
    """A node for tests whose workflows have names of their own."""
    return shared.dev(cluster_shards=1)


@pytest.fixture
def sandbox(tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        yield sandbox
