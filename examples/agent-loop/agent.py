"""Runs an agent with a mock model on a throwaway node, and serves a page that follows it."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from typing import Any

from orbit_sdk import Context, SyncClient, Worker
from orbit_sdk.testing import DevNode

Json = dict[str, Any]

HERE = Path(__file__).parent
SECONDS_PER_WORD = 0.12
TOOL_RESULTS = {"find_order": "a lamp for 4900 cents", "track_parcel": "lost in transit", "refund": "refunded"}

worker = Worker()


def mock_model(messages: list[Json]) -> tuple[str, list[str]]:
    """The next reply, and the tools that it calls."""
    match messages[-1]["text"]:
        case "lost in transit":
            return "The parcel is lost, so I would like to refund the order.", ["refund"]
        case "refunded":
            return "I have refunded your order. Sorry about the lamp!", []
        case "denied":
            return "The refund was not approved. Please contact our support.", []
        case _:
            return "Let me look up your order and its parcel.", ["find_order", "track_parcel"]


@worker.task("model.reply", version="1.0.0")
async def reply(messages: list[Json], ctx: Context) -> Json:
    text, tools = mock_model(messages)
    words = []
    for word in text.split():
        words.append(word)
        ctx.heartbeat({"text": " ".join(words)})  # All text so far, because a slow reader skips heartbeats.
        await asyncio.sleep(SECONDS_PER_WORD)
    calls = [{"id": f"{tool}-{len(messages)}", "tool": tool, "arguments": {"order": 17}} for tool in tools]
    return {"role": "assistant", "text": text, "calls": calls}


@worker.task("tools.call", version="1.0.0")
async def call_tool(call: Json) -> str:
    # A real tool passes ctx.idempotency_key on, because a task can arrive twice.
    return TOOL_RESULTS[call["tool"]]


@contextmanager
def serve() -> Iterator[str]:
    """Runs the node, the worker and a server of static files. Yields the URL of the page."""
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=HERE / "page")) as site:
        origin = f"http://127.0.0.1:{site.server_port}"
        with DevNode(arguments=["--cors-allowed-origins", origin]) as node, SyncClient(node.address) as orbit:
            orbit.deploy((HERE / "agent.yaml").read_text())
            node.run(worker)
            Thread(target=site.serve_forever, daemon=True).start()
            try:
                yield f"{origin}/?api_port={node.http_address.rpartition(':')[2]}"
            finally:
                site.shutdown()


if __name__ == "__main__":
    with suppress(KeyboardInterrupt), serve() as url:
        print(f"Open {url} and stop with Ctrl-C.", flush=True)
        Event().wait()
