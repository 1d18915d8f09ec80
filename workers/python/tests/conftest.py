import asyncio
import inspect
import os
import shutil
from contextlib import nullcontext

import pytest
from function_support import App
from orbit_nodes.sandbox import Sandbox, orbit
from orbit_sdk import _failures, testing
from orbit_sdk._functions.activation import Activation

os.environ["no_grpc_proxy"] = "127.0.0.1,localhost"


def pytest_pyfunc_call(pyfuncitem):
    """Runs coroutine tests, with a limit that turns a hang into a failure."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj):
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(pyfuncitem.obj).parameters}

    async def run():
        # The client must close on the loop that has used it.
        async with arguments["app"].client if "app" in arguments else nullcontext():
            await pyfuncitem.obj(**arguments)

    asyncio.run(asyncio.wait_for(run(), 120))
    return True


@pytest.fixture
def sandbox(tmp_path):
    with Sandbox(tmp_path) as sandbox:
        yield sandbox
    for log in sorted(tmp_path.glob("*.log")):
        print(f"--- {log.name}\n{sandbox.log(log.stem)[-3000:]}")
    shutil.rmtree(tmp_path)


@pytest.fixture
def node(sandbox):
    return sandbox.dev(cluster_shards=1)


@pytest.fixture
def address(node):
    return node.address("grpc")


@pytest.fixture(scope="session")
def shared():
    """A node for tests that leave no task behind and use no fixed id."""
    with testing.DevNode() as node:
        yield node


@pytest.fixture
def dev():
    with testing.DevNode() as node:
        yield node


@pytest.fixture(scope="session")
def function_node():
    """A node for durable functions, whose data must be consistent after all their tests."""
    with testing.DevNode() as node:
        yield node
        check = orbit("admin", "check", address=f"http://{node.http_address}")
        assert check.returncode == 0, check.stdout + check.stderr


@pytest.fixture
def app(function_node):
    return App(function_node.address)


@pytest.fixture
def no_retries(monkeypatch):
    """Suspends a function at its first bug or divergence, which saves the seconds between three attempts."""
    monkeypatch.setattr(Activation, "_fail", lambda self, failure: self.end(_failures.final(failure)))


@pytest.fixture(params=[1000, 0], ids=["live", "replayed"])
def either(app, request):
    """Runs a test twice. The second worker parks whenever the code waits, and so replays it."""
    return app.worker(max_idle_functions=request.param)
