import asyncio
import inspect
import os
import signal

import pytest
from orbit_agents.programs import QUIET
from orbit_agents.provider import Provider
from orbit_nodes.sandbox import open_sandbox

os.environ |= QUIET | {"no_proxy": "127.0.0.1", "no_grpc_proxy": "127.0.0.1"}


def pytest_addoption(parser):
    parser.addoption("--all-versions", action="store_true", help="also run the costly tests with AI SDK 7")


def pytest_configure(config):
    config.addinivalue_line("markers", "costly: by default, it runs with one version of each framework")


def pytest_collection_modifyitems(config, items):
    if not config.getoption("--all-versions"):
        items[:] = [it for it in items if not (it.get_closest_marker("costly") and "[ai_7" in it.name)]


def pytest_pyfunc_call(pyfuncitem):
    """Runs the coroutine tests that anyio does not."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj) or pyfuncitem.get_closest_marker("anyio"):
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(pyfuncitem.obj).parameters}
    asyncio.run(pyfuncitem.obj(**arguments))
    return True


@pytest.fixture(autouse=True)
def time_limit():
    """Turns a hang into a failure, also in a plain test."""
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail("the test has timed out"))
    signal.alarm(int(os.environ.get("AGENT_TEST_SECONDS", "180")))
    yield
    signal.alarm(0)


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
