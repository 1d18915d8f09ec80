"""Helpers for tests of handlers and workers."""

import json
import uuid

import pytest
from orbit_nodes.sandbox import ECHO
from orbit_sdk import Client, Failure, Worker, testing


def echo(annotation):
    def handler(value):
        return value

    handler.__annotations__["value"] = annotation
    return handler


async def failure(*arguments, **options):
    with pytest.raises(Failure) as raised:
        await testing.run(*arguments, **options)
    return raised.value


def running(address, handler, grace=30, **options):
    worker = Worker(address, **options)
    worker.task("echo")(handler)
    return worker.running(grace)


def workflow(**step):
    """The name and text of a new workflow that runs the task `echo`, with these fields in its step."""
    name = f"echo-{uuid.uuid4().hex}"
    return name, json.dumps(ECHO | {"name": name, "steps": [ECHO["steps"][0] | step]})


async def start(client, input=None, **step):
    name, source = workflow(**step)
    await client.deploy(source)
    return await client.start(name, input)


async def execute(address, input=None, **step):
    async with Client(address) as client:
        return await (await start(client, input, **step)).result()


def retries(attempts):
    return {"max_attempts": attempts, "initial_delay": "1ms"}
