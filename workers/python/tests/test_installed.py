"""Programs in the empty project that ci/parts/sdk-python creates."""

import os
import re
import select
import socket
import sys
from contextlib import closing, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import orbit_sdk
import pytest
from orbit_nodes.sandbox import ECHO, ORBIT, ROOT, TIMEOUT, orbit, receive, until
from orbit_sdk import Client, ExecutionFailed
from support import execute

PYTHON = os.environ["ORBIT_PROJECT_PYTHON"]
SDK = ROOT / "workers/python"


def run_readme(sandbox, address, env=None):
    for name, code in re.findall(r"```python\n# (\S+)\n(.*?)```", (SDK / "README.md").read_text(), re.DOTALL):
        sandbox.write(name, code.replace("127.0.0.1:7401", address))
    worker = sandbox.spawn("shop", [PYTHON, "shop.py"], env)
    assert sandbox.spawn("pay", [PYTHON, "pay.py"], env).wait(TIMEOUT) == 0
    assert "charged 500 on attempt 1\n" in sandbox.log("pay")
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


def test_readme(sandbox, address):
    run_readme(sandbox, address)
    assert sandbox.spawn("check", [PYTHON, "check.py"], {"ORBIT_BIN": ORBIT}).wait(TIMEOUT) == 0


def test_first_function(sandbox, function_node):
    code = re.search(r"```python\n(.*?)```", (SDK / "FUNCTIONS.md").read_text(), re.DOTALL)[1]
    sandbox.write("greet.py", code.replace("127.0.0.1:7401", function_node.address))
    command = os.path.join(os.path.dirname(PYTHON), "orbit-functions")
    assert sandbox.spawn("export", [command, "export", "greet.py"]).wait(TIMEOUT) == 0
    document = sandbox.write("greet.yaml", sandbox.log("export"))
    address = f"http://{function_node.http_address}"
    assert orbit("deploy", document, address=address).returncode == 0
    sandbox.spawn("greet", [PYTHON, "greet.py"])
    assert "Hello, Ada" in orbit("start", "greet", "--wait", input='"Ada"', address=address).stdout


@pytest.mark.parametrize(("variable", "loopback"), [("https_proxy", True), ("http_proxy", False)])
def test_readme_through_a_proxy(sandbox, variable, loopback):
    node = sandbox.dev(cluster_shards=1, http_names="orbit.invalid")

    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self):
            with socket.create_connection(("127.0.0.1", node.ports["grpc"])) as upstream, suppress(OSError):
                self.send_response(200)
                self.end_headers()
                peers = {upstream: self.connection, self.connection: upstream}
                while data := (source := select.select(peers, [], [])[0][0]).recv(65536):
                    peers[source].sendall(data)

    proxy = sandbox.serve(ThreadingHTTPServer(("127.0.0.1", 0), Tunnel))
    # Nothing listens at these addresses, so only the proxy leads to the node.
    address = sandbox.node().address("grpc") if loopback else "orbit.invalid:7401"
    run_readme(sandbox, address, {variable: f"http://127.0.0.1:{proxy.server_port}"})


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


def test_stuck_handlers_do_not_prevent_the_exit(sandbox, node, address):
    program = f"""
import asyncio, concurrent.futures, os, time, orbit_sdk
worker = orbit_sdk.Worker("{address}")
def hang():
    os.write(1, b"started\\n")
    time.sleep(3600)
async def in_thread():
    await asyncio.to_thread(hang)
async def on_loop():
    hang()
cases = [hang, lambda: concurrent.futures.ThreadPoolExecutor().submit(hang).result(), in_thread, on_loop]
worker.task("echo")(lambda input: cases[input["case"]]())
orbit_sdk._worker.CLEAN_UP_SECONDS = 0.1
worker.run(grace=0.1)
"""
    worker = sandbox.spawn("stuck", [PYTHON, "-c", program])
    node.call("/v1/workflows", ECHO)
    for case in range(4):
        node.call("/v1/executions", {"workflow": "echo", "input": {"case": case}})
        until("the handler", lambda case=case: sandbox.log("stuck").count("started") > case)
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


async def test_child_processes_and_exiting_callbacks_leave_the_worker_running(sandbox, address):
    program = f"""
import asyncio, multiprocessing, sys, time, orbit_sdk
worker = orbit_sdk.Worker("{address}")
def overrun():
    started.set()
    time.sleep(3600)
async def exit_in_callback():
    asyncio.get_running_loop().call_soon(sys.exit)
    return await asyncio.sleep(0, "done")
@worker.task("echo")
def handler(_):
    with multiprocessing.get_context("fork").Pool(1) as pool:
        pool.apply_async(overrun)
        started.wait()
    return exit_in_callback()
started = multiprocessing.get_context("fork").Event()
worker.run()
"""
    worker = sandbox.spawn("pool", [PYTHON, "-c", program])
    assert await execute(address) == "done"
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


async def test_the_fastapi_service_finishes_its_task_on_sigterm(sandbox, address):
    def call(method, path, body=None):
        with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
            connection.request(method, path, body, {"content-type": "application/json"})
            return receive(connection)

    port = sandbox.node().ports["http"]
    command = [sys.executable, "-m", "uvicorn", "service:app", f"--port={port}", f"--app-dir={SDK / 'examples'}"]
    env = {"ORBIT_GRPC": address, "PYTHONPATH": os.path.dirname(orbit_sdk.__path__[0])}
    service = sandbox.spawn("service", command, env)
    until("the service", lambda: call("GET", "/health").status == 200)
    assert call("PUT", "/reports/short", '{"pages": 1}').json() == {"created": True}
    assert call("GET", "/reports/short").json() == {"pages": 1}
    call("PUT", "/reports/long", '{"pages": 5}')
    until("the handler", lambda: "INFO long render rendering page 1" in sandbox.log("service"))
    service.terminate()
    service.wait(TIMEOUT)
    assert not re.search("Traceback|WARNING|ERROR", sandbox.log("service"))
    assert "Application shutdown complete" in sandbox.log("service")
    async with Client(address) as client:
        assert await client.execution("long").result() == {"pages": 5}
