"""`orbit-mcp` and the official MCP client. One test starts the command; the others connect in this process."""

import hashlib
import itertools
import json
import re
import sys
import time
from contextlib import asynccontextmanager

import jsonschema
import mcp
import pytest
from orbit_nodes.sandbox import ENVIRONMENT, ROOT, open_sandbox
from orbit_sdk import Client, Failure, Worker, _client_flags
from orbit_sdk._mcp import cli, server

NUMBERS = itertools.count()
ORDER = {"type": "object", "properties": {"cents": {"type": "integer"}, "order": {"type": "string"}}}
CALLERS = {
    "owner": 'workflows = ["*"]\nactions = ["*"]',
    "reader": 'workflows = ["*"]\nactions = ["list", "read"]',
    "support": 'workflows = ["*"]\nactions = ["list", "read", "start", "redrive"]\npayloads = false',
    "starter": 'workflows = ["*"]\nactions = ["read", "start"]\nids = ["team-*"]',
}
READS = {"list_problems", "list_executions", "explain_execution", "read_more"}
PAYLOAD_READS = {"get_effects", "get_history", "get_result", "preview_signal", "preview_cancel", "preview_redrive"}


def token(caller):
    return f"{caller}-token-0123456789abcdef"


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    entries = [("client", *it) for it in CALLERS.items()] + [("worker", "bank", 'tasks = ["*"]')]
    callers = "".join(
        f'[[{kind}]]\nid = "{id}"\ntoken_sha256 = "{hashlib.sha256(token(id).encode()).hexdigest()}"\n{rights}\n'
        for kind, id, rights in entries
    )
    with open_sandbox(tmp_path_factory.mktemp("mcp")) as sandbox:
        yield sandbox.dev(cluster_shards=1, auth_callers_file=sandbox.write("callers.toml", callers))


class Shop:
    """A workflow of its own, with one task that echoes its input."""

    def __init__(self, node):
        self.node, self.address, self.name = node, node.address("grpc"), f"refund{next(NUMBERS)}x"
        self.tool, self.calls, self.is_down = f"start_{self.name}", [], False

    @asynccontextmanager
    async def open(self, step=None, **fields):
        worker = Worker(self.address, id="bank", token=token("bank"))

        @worker.task(self.name)
        async def refund(input):
            if self.is_down:
                raise Failure("BANK_DOWN", "secret account 7", retryable=False)
            self.calls.append(input)
            return input

        document = {
            "name": self.name,
            "version": "1.0.0",
            "description": "Refunds an order.",
            "input": ORDER | {"required": ["order"]},
            "tasks": {self.name: {"version": "1.0.0"}},
            "signals": {"go": {}},
            "steps": [{"id": "pay"} | (step or {"task": self.name, "input": "${input}", "on_failure": "suspend"})],
            "result": "${steps.pay.output}",
        }
        async with Client(self.address, token=token("owner")) as self.client, worker.running():
            await self.client.deploy(json.dumps(document | fields))
            yield

    def flags(self, caller, *flags):
        return ["--address", self.address, "--token-file", str(self.node.sandbox.write(caller, token(caller))), *flags]

    @asynccontextmanager
    async def assistant(self, *flags, caller="owner"):
        options = cli._parser().parse_args(self.flags(caller, *flags))
        async with _client_flags.client(options) as client, mcp.Client(server.create(client, options)) as assistant:
            yield assistant

    async def suspended(self):
        self.is_down = True
        execution = await self.client.start(self.name, {"order": "a"})
        async for update in execution.stream():
            if update.event and update.event["type"] == "StepSuspended":
                self.is_down = False
                return execution


@pytest.fixture
def shop(secured):
    return Shop(secured)


async def call(assistant, tool, **arguments):
    result = await assistant.call_tool(tool, arguments)
    assert not result.is_error, result.content
    return json.loads(result.content[0].text)


async def refusal(assistant, tool, **arguments):
    result = await assistant.call_tool(tool, arguments)
    assert result.is_error, result.content
    return result.content[0].text


async def tools(assistant):
    return {tool.name: tool for tool in (await assistant.list_tools()).tools}


async def test_command_finds_previews_and_redrives_a_suspended_execution(shop):
    command = mcp.StdioServerParameters(
        command=sys.executable,
        args=["-m", "orbit_sdk._mcp", *shop.flags("owner", "--allow", "redrive")],
        env=ENVIRONMENT | {"PYTHONPATH": str(ROOT / "workers/python/src")},
    )
    async with shop.open(), mcp.Client(command) as assistant:
        await shop.suspended()
        assert "BANK_DOWN" in json.dumps(await call(assistant, "list_problems", workflow=shop.name))
        (found,) = (await call(assistant, "list_executions", workflow=shop.name, problem="suspended"))["executions"]
        target = {"execution_id": found["execution_id"]}
        assert "suspended" in (await call(assistant, "explain_execution", **target))["message"]
        first = await call(assistant, "redrive", **target)
        assert first["preview"]["effects"][0]["step"] == "pay" and not first["done"] and not shop.calls
        assert (await call(assistant, "redrive", **target, confirm=first["confirm"]))["done"]
        assert (await call(assistant, "get_result", **target))["output"] == {"order": "a"}
        assert "already used" in await refusal(assistant, "redrive", **target, confirm=first["confirm"])
        assert "pay" in json.dumps(await call(assistant, "get_effects", **target))
        page = await call(assistant, "get_history", **target, limit=2)
        assert (page["events"][0]["type"], page["next"]) == ("WorkflowCreated", 3)


async def test_without_flags_nothing_can_change(shop):
    async with shop.open(), shop.assistant() as assistant:
        execution = await shop.suspended()
        before = await execution.state()
        offered = await tools(assistant)
        assert offered.keys() == READS | PAYLOAD_READS and all(it.annotations.read_only_hint for it in offered.values())
        assert (await call(assistant, "preview_redrive", execution_id=execution.id))["effects"]
        for tool in ("redrive", "cancel", "signal", shop.tool):
            assert "there is no tool" in await refusal(assistant, tool, execution_id=execution.id, confirm="yes")
        assert await execution.state() == before


async def test_confirm_covers_only_the_previewed_call(shop):
    async with shop.open(), shop.assistant("--allow", "redrive", "--allow", "cancel") as assistant:
        target = {"execution_id": (await shop.suspended()).id}
        assert "unknown" in await refusal(assistant, "cancel", **target, confirm="true")
        confirm = (await call(assistant, "redrive", **target))["confirm"]
        other = await call(assistant, "cancel", **target, confirm=confirm)
        assert not other["done"] and "differ" in other["note"]
        assert (await call(assistant, "cancel", **target, confirm=other["confirm"]))["done"]
        assert (await call(assistant, "get_result", **target))["status"] == "CANCELLED"


async def test_confirm_does_not_resolve_a_later_unit_of_the_same_step(shop):
    loop = {"for": {"each": "range(3)", "as": "item", "concurrency": 1}, "task": shop.name, "on_failure": "suspend"}
    async with shop.open(loop), shop.assistant("--allow", "redrive") as assistant:
        execution = await shop.suspended()
        arguments = {"execution_id": execution.id, "action": "resolve", "output": "the first receipt"}
        first = await call(assistant, "redrive", **arguments)
        shop.is_down = True
        await execution.redrive(action="resolve", output="by phone")
        suspended = (it async for it in execution.stream() if (it.event or {}).get("type") == "StepSuspended")
        units = [(await anext(suspended)).event["step"] for _ in range(2)]
        second = await call(assistant, "redrive", **arguments, confirm=first["confirm"])
        assert not second["done"]
        assert first["preview"]["units"] + second["preview"]["units"] == units


async def test_request_id_covers_equal_numbers_in_another_notation(shop):
    async with shop.open(), shop.assistant("--workflow", shop.name) as assistant:
        id = (await call(assistant, shop.tool, order="a", cents=5))["request_id"]
        first = await call(assistant, shop.tool, order="a", cents=5, request_id=id)
        assert await call(assistant, shop.tool, order="a", cents=5.0, request_id=id) == first
    assert len(shop.calls) == 1


async def test_workflow_starts_once_per_request_id_even_on_another_server(shop, monkeypatch):
    async with shop.open(output=ORDER):
        async with shop.assistant("--workflow", f"{shop.name}*", "--workflow", "missing") as assistant:
            offered = await tools(assistant)
            assert offered.keys() - READS - PAYLOAD_READS == {shop.tool}
            assert offered[shop.tool].description.startswith("Refunds an order.")
            assert offered[shop.tool].input_schema["properties"].keys() == {"cents", "order", "request_id"}
            assert offered[shop.tool].output_schema["properties"]["output"] == ORDER
            id = (await call(assistant, shop.tool, order="a"))["request_id"]
            assert "not issued" in await refusal(assistant, shop.tool, order="a", request_id="1")
            assert "not issued" in await refusal(assistant, shop.tool, order="b", request_id=id)
            assert not shop.calls
            first = await call(assistant, shop.tool, order="a", request_id=id)
        async with shop.assistant("--workflow", shop.name) as assistant:
            assert await call(assistant, shop.tool, order="a", request_id=id) == first
            monkeypatch.setattr("orbit_sdk._mcp.workflows.REQUEST_SECONDS", -time.time())
            assert "expired" in await refusal(assistant, shop.tool, order="a", request_id=id)
    assert (first["status"], first["output"], shop.calls) == ("COMPLETED", {"order": "a"}, [{"order": "a"}])


@pytest.mark.parametrize("flag", ["--workflow", "--harmless"])
async def test_call_that_breaks_the_contract_gets_all_faults(shop, flag):
    async with shop.open(), shop.assistant(flag, shop.name) as assistant:
        faults = await refusal(assistant, shop.tool, cents="many", order=7)
        assert all(part in faults for part in ("INVALID_INPUT", "/cents", "/order")), faults
        assert "colour" in await refusal(assistant, shop.tool, order="a", colour="red")
        assert "/limit" in await refusal(assistant, "list_executions", limit=0)
        assert "NOT_FOUND" in await refusal(assistant, "get_result", execution_id="nobody")


@pytest.mark.parametrize(
    ("schema", "input"),
    [
        ({"type": "array", "items": {"$ref": "#/$defs/n"}, "$defs": {"n": {"type": "integer"}}}, [1]),
        ({"type": "object", "properties": {"request_id": {"type": "integer"}}}, {"request_id": 7}),
        ({"type": "object", "properties": {"next": {"$ref": "#"}}}, {"next": {}}),
        ({"type": "array", "items": {"type": "string", "nullable": True}}, [None]),
        ({}, "any text"),
    ],
)
async def test_input_that_is_not_a_plain_object_is_wrapped(shop, schema, input):
    async with shop.open(input=schema, output=schema), shop.assistant("--workflow", shop.name) as assistant:
        jsonschema.validate({"input": input}, (await tools(assistant))[shop.tool].input_schema)
        id = (await call(assistant, shop.tool, input=input))["request_id"]
        assert (await call(assistant, shop.tool, input=input, request_id=id))["output"] == input


async def test_unfinished_start_returns_its_id_and_takes_a_signal(shop):
    flags = "--harmless", shop.name, "--wait", "0", "--allow", "signal"
    async with shop.open({"await": {"signal": "go"}}), shop.assistant(*flags) as assistant:
        started = await call(assistant, shop.tool, order="a")
        assert started["status"] == "RUNNING" and "get_result" in started["note"]
        signal = {"execution_id": started["execution_id"], "signal": "go", "payload": 7}
        await call(assistant, "signal", **signal, confirm=(await call(assistant, "signal", **signal))["confirm"])
        assert await shop.client.execution(started["execution_id"]).result() == 7


async def test_long_response_is_cut_and_can_be_read_in_parts(shop):
    order, parts = "é€" * 15_000, []
    async with shop.open(), shop.assistant("--harmless", shop.name) as assistant:
        result = await assistant.call_tool(shop.tool, {"order": order})
        assert result.structured_content["is_cut"]
        while cut := re.search(r'\n\[Cut .* "(.*)"\.\]$', text := result.content[0].text):
            assert len(text.encode()) <= 32 << 10
            parts.append(text[: cut.start()])
            result = await assistant.call_tool("read_more", {"cursor": cut[1]})
        assert "unknown" in await refusal(assistant, "read_more", cursor="0:0")
    assert len(parts) == 2 and json.loads("".join([*parts, text]))["output"] == {"order": order}


async def test_token_bounds_the_tools(shop):
    flags = "--workflow", shop.name, "--allow", "redrive"
    async with shop.open():
        execution = await shop.suspended()
        async with shop.assistant(*flags, caller="reader") as assistant:
            assert (await tools(assistant)).keys() == READS | PAYLOAD_READS
        async with shop.assistant(*flags, caller="support") as assistant:
            assert (await tools(assistant)).keys() == READS
            explanation = json.dumps(await call(assistant, "explain_execution", execution_id=execution.id))
            assert "BANK_DOWN" in explanation and "secret" not in explanation
        async with shop.assistant("--harmless", shop.name, "--id-prefix", "team-", caller="starter") as assistant:
            assert (await call(assistant, shop.tool, order="b"))["execution_id"].startswith("team-")
        async with shop.assistant(caller="stranger") as assistant:
            with pytest.raises(mcp.MCPError, match="UNAUTHENTICATED"):
                await assistant.list_tools()


def test_unsupported_package_is_named(monkeypatch, capsys):
    monkeypatch.setattr("importlib.metadata.version", lambda _: "1.26.0")
    assert cli.main([]) == 2
    assert "install mcp>=2.4,<3" in capsys.readouterr().err
