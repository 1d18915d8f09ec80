"""Programs in the empty project that ci/parts/sdk-python creates."""

import os
import re
import select
import socket
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from nodes import ECHO, ROOT, TIMEOUT, until
from orbit_sdk import Client, ExecutionFailed

PYTHON = os.environ["ORBIT_PROJECT_PYTHON"]
SDK = ROOT / "workers/python"


def run_readme(sandbox, address, env=None):
    for name, code in re.findall(r"```python\n# (\S+)\n(.*?)```", (SDK / "README.md").read_text(), re.DOTALL):
        sandbox.write(name, code.replace("127.0.0.1:7401", address))
    worker = sandbox.spawn("shop", [PYTHON, "shop.py"], env)
    for name in ("pay", "check"):
        assert sandbox.spawn(name, [PYTHON, f"{name}.py"], env).wait(TIMEOUT) == 0
    assert "charged 500 on attempt 1\n" in sandbox.log("pay")
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


def test_readme(sandbox, address):
    run_readme(sandbox, address)


def test_readme_through_a_proxy(sandbox, node):
    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self):
            with socket.create_connection(("127.0.0.1", node.ports["grpc"])) as upstream, suppress(OSError):
                self.send_response(200)
                self.end_headers()
                peers = {upstream: self.connection, self.connection: upstream}
                while data := (source := select.select(peers, [], [])[0][0]).recv(65536):
                    peers[source].sendall(data)

    proxy = sandbox.serve(ThreadingHTTPServer(("127.0.0.1", 0), Tunnel))
    # Nothing listens at this address, so only the proxy leads to the node.
    run_readme(sandbox, sandbox.node().address("grpc"), {"https_proxy": f"http://127.0.0.1:{proxy.server_port}"})


async def test_order_fulfilment(sandbox, address):
    sandbox.spawn("shop", [PYTHON, SDK / "examples/order_fulfilment.py", address])
    order = {"order_id": "o-1", "email": "a@example.com", "items": [{"sku": "lamp", "cents": 4500}]}
    async with Client(address) as client:
        await client.deploy((ROOT / "examples/order-fulfilment/order-fulfilment.yaml").read_text())
        shipped = await client.start("order-fulfilment", order | {"country": "SE"})
        assert await shipped.result() == {"parcel": "parcel-o-1", "cents": 4500, "confirmed": True}
        refused = await client.start("order-fulfilment", order | {"country": "AQ"})
        with pytest.raises(ExecutionFailed, match="DESTINATION_REFUSED"):
            await refused.result()
    assert re.search("payments.refund.*stock.release", sandbox.log("shop"), re.DOTALL)


@pytest.mark.parametrize("keyword", ["def", "async def"])
def test_a_stuck_handler_does_not_prevent_the_exit(sandbox, node, address, keyword):
    program = f"""
import time, orbit_sdk
worker = orbit_sdk.Worker("{address}")
@worker.task("echo")
{keyword} stuck(_):
    print("started", flush=True)
    time.sleep(3600)
worker.run(grace=0.1)
"""
    worker = sandbox.spawn("stuck", [PYTHON, "-c", program])
    node.call("/v1/workflows", ECHO)
    node.call("/v1/executions", {"workflow": "echo"})
    until("the handler", lambda: "started" in sandbox.log("stuck"))
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0
