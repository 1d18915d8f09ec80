"""A scripted server for OpenAI's chat completions, which also records the effects of tools."""

import itertools
import json
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Json = dict[str, Any]
# The answer, the tool calls as names and arguments, or the status of an error.
Turn = str | list[tuple[str, Json]] | int
TIMEOUT = 60
USAGE = {"prompt_tokens": 3, "completion_tokens": 2, "total_tokens": 5}


@dataclass
class Script:
    """The responses to one user prompt, and what has happened so far."""

    turns: list[Turn]
    # The first requests get these statuses and headers instead.
    errors: list[tuple[int, dict[str, str]]] = field(default_factory=list)
    requests: list[Json] = field(default_factory=list)
    effects: list[Json] = field(default_factory=list)
    # A streamed answer pauses after its first word until this is set.
    resume_stream: threading.Event | None = None
    # Each `book` waits until this many have begun.
    parallel_bookings: int = 1
    # The id of every tool call. Some compatible servers send a constant.
    call_id: str | None = None

    def calls(self, tool: str) -> list[Json]:
        return [effect for effect in self.effects if effect["tool"] == tool]

    def tool_messages(self) -> list[str]:
        return [it["content"] for it in self.requests[-1]["messages"] if it["role"] == "tool"]


class Provider(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.scripts: dict[str, Script] = {}
        self.changed = threading.Condition()
        # Like a real provider, it never repeats an id.
        self.ids = itertools.count(1)

    def wait(self, condition: Callable[[], object]) -> None:
        with self.changed:
            assert self.changed.wait_for(condition, TIMEOUT), "timed out waiting for the provider"

    def record(self, log: list[Json], entry: Json) -> None:
        with self.changed:
            log.append(entry)
            self.changed.notify_all()


class _Handler(BaseHTTPRequestHandler):
    server: Provider

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if self.path == "/effects":
            self._effect(self.server.scripts[request["execution"]], request)
            return
        prompt = next(it["content"] for it in request["messages"] if it["role"] == "user")
        script = self.server.scripts[prompt if isinstance(prompt, str) else prompt[0]["text"]]
        self.server.record(script.requests, request)
        if script.errors:
            self._send({"error": {"message": "scripted error"}}, *script.errors.pop(0))
            return
        turn = script.turns[sum(it["role"] == "assistant" for it in request["messages"])]
        if isinstance(turn, int):
            self._send({"error": {"message": "scripted error"}}, turn)
            return
        message = self._message(turn, script.call_id)
        reason = "stop" if isinstance(turn, str) else "tool_calls"
        if request.get("stream"):
            self._stream(script, message, reason)
        else:
            self._send(self._completion("chat.completion", {"message": message, "finish_reason": reason}))

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def _effect(self, script: Script, effect: Json) -> None:
        self.server.record(script.effects, effect)
        if effect["tool"] == "book":
            self.server.wait(lambda: len(script.calls("book")) >= script.parallel_bookings)
        self._send({})

    def _message(self, turn: str | list[tuple[str, Json]], id: str | None) -> Json:
        if isinstance(turn, str):
            return {"role": "assistant", "content": turn}
        functions = ({"name": name, "arguments": json.dumps(arguments)} for name, arguments in turn)
        calls = [
            {"index": index, "id": id or f"call_{next(self.server.ids)}", "type": "function", "function": function}
            for index, function in enumerate(functions)
        ]
        return {"role": "assistant", "content": None, "tool_calls": calls}

    def _completion(self, kind: str, choice: Json) -> Json:
        header = {"id": f"response_{next(self.server.ids)}", "object": kind, "created": 1, "model": "scripted"}
        return header | {"choices": [{"index": 0, **choice}], "usage": USAGE}

    def _stream(self, script: Script, message: Json, reason: str) -> None:
        self.send_response(200)
        self.send_header("content-type", "text/event-stream")
        self.end_headers()
        first, space, rest = (message["content"] or "").partition(" ")
        self._chunk(message | {"content": first or None}, None)
        assert not script.resume_stream or script.resume_stream.wait(TIMEOUT)
        self._chunk({"content": space + rest or None}, reason)
        self.wfile.write(b"data: [DONE]\n\n")

    def _chunk(self, delta: Json, reason: str | None) -> None:
        chunk = self._completion("chat.completion.chunk", {"delta": delta, "finish_reason": reason})
        self.wfile.write(f"data: {json.dumps(chunk)}\n\n".encode())

    def _send(self, body: Json, status: int = 200, headers: dict[str, str] | None = None) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"content-type": "application/json", "content-length": len(data), **(headers or {})}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)
