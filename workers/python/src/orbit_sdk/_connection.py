"""Keeps a session connected to one of the nodes.

It uses gRPC's blocking API in its own thread, so a handler that blocks the event loop delays no receipt or heartbeat.
"""

import logging
import math
import re
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import grpc

from ._errors import OrbitError
from ._gen import worker_pb2 as pb
from ._messages import Limits
from ._session import Job, Session, Stream
from ._transport import Backoff, Metadata, Transport, node_code, orbit_error
from .events import Connected, Disconnected, Event

log = logging.getLogger("orbit_sdk")

SERVICE = "/orbit.worker.v1.WorkerService"
WELCOME_SECONDS = 10
STABLE_SECONDS = 30
OUTAGE_WARNING_SECONDS = 60
UNREGISTER_SECONDS = 5
CHECKPOINT_SECONDS = 2
FATAL_STATUSES = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.PERMISSION_DENIED)


class Connection(threading.Thread):
    """Reconnects until `close`, or until a node refuses the worker permanently, which sets `error`."""

    def __init__(
        self,
        transport: Transport,
        hello: pb.RegisterRequest,
        session: Session,
        session_file: Path | None,
        start_jobs: Callable[[list[Job]], None],
        emit: Callable[[Event], None],
    ) -> None:
        super().__init__(name="orbit-connection", daemon=True)
        self._transport, self._hello, self._session, self._file = transport, hello, session, session_file
        self._start_jobs, self._emit = start_jobs, emit
        self._session_id = _read_session(session_file) if session_file else None
        self._closing = threading.Event()
        self._address = ""
        self._stream = Stream()
        self._call: Any = None
        self._silence_deadline = math.inf
        self._connections = 0
        self._token: Metadata = ()
        self._token_retried = False
        self._welcomed_at: float | None = None
        self.error: OrbitError | None = None

    def run(self) -> None:
        backoff, warn_at = Backoff(), time.monotonic() + 2
        while not self._closing.is_set():
            reason, now = self._attempt(), time.monotonic()
            if self.error or self._closing.is_set():
                return
            if self._welcomed_at is not None:
                warn_at = now + OUTAGE_WARNING_SECONDS
                if now - self._welcomed_at >= STABLE_SECONDS:
                    backoff = Backoff()
            level = logging.INFO
            if now >= warn_at:
                level, warn_at = logging.WARNING, now + OUTAGE_WARNING_SECONDS
            log.log(level, "no connection to %s, retrying: %s", self._address or "a node", reason)
            self._emit(Disconnected(self._address, reason))
            self._closing.wait(backoff.next_delay())

    def check_silence(self) -> None:
        if (call := self._call) and time.monotonic() > self._silence_deadline:
            call.cancel()

    def close(self) -> None:
        self._closing.set()
        self._session.detach(self._stream)
        if call := self._call:
            call.cancel()
        self.join(1)

    def unregister(self) -> None:
        """Ends the session. If no node responds, the session file stays for the next process."""
        request = pb.UnregisterRequest(worker_session_id=self._session_id).SerializeToString()
        deadline, address = time.monotonic() + UNREGISTER_SECONDS, self._address
        for _ in range(3):
            if not self._session_id or (left := deadline - time.monotonic()) <= 0:
                return
            try:
                address = address or self._transport.next_address()
                with self._transport.open(address) as channel:
                    self._save_checkpoints(channel, min(left / 2, CHECKPOINT_SECONDS))
                    call: Any = channel.unary_unary(f"{SERVICE}/Unregister")
                    call(request, timeout=deadline - time.monotonic(), metadata=self._transport.metadata())
                self._store_session(None)
            except Exception as error:  # noqa: BLE001 - address and token callbacks can raise anything
                reason = orbit_error(error, address) if isinstance(error, grpc.RpcError) else error
                log.info("cannot unregister: %s", reason)
                address = ""

    def _save_checkpoints(self, channel: grpc.Channel, timeout: float) -> None:
        """Sends the last heartbeat details of the tasks that are about to be redelivered."""
        send: Any = channel.unary_unary(f"{SERVICE}/TaskHeartbeat", pb.TaskHeartbeatRequest.SerializeToString)
        metadata = self._transport.metadata()
        calls = [send.future(request, timeout=timeout, metadata=metadata) for request in self._session.checkpoints()]
        if failed := sum(call.exception() is not None for call in calls):
            log.warning("cannot save the last heartbeat details of %d tasks", failed)

    def _attempt(self) -> str:
        """Runs one connection, and returns the reason for its end."""
        self._welcomed_at, self._stream = None, Stream()
        try:
            self._address = self._transport.next_address()
            with self._transport.open(self._address) as channel:
                return self._read(channel)
        except grpc.RpcError as cause:
            if time.monotonic() > self._silence_deadline:
                return "the node did not respond"
            error = orbit_error(cause, self._address)
            if error.code == "UNKNOWN_SESSION":
                self._store_session(None)
            elif self._welcomed_at is None and self._is_fatal(cause):
                self.error = error
            return str(error)
        except Exception as error:  # noqa: BLE001 - address and token callbacks can raise anything
            return f"{type(error).__name__}: {error}"
        finally:
            self._call = None
            self._session.detach(self._stream)

    def _is_fatal(self, refusal: grpc.RpcError) -> bool:
        """Judges a refused hello. A status without a code is a proxy's, and a changed token gets one more try."""
        if (code := node_code(refusal)) is None or refusal.code() not in FATAL_STATUSES:
            return False
        if code != "UNAUTHENTICATED" or self._token_retried:
            return True
        try:
            self._token_retried = self._transport.metadata() != self._token
        except Exception:  # noqa: BLE001 - the next attempt reports it
            return False
        return not self._token_retried

    def _read(self, channel: grpc.Channel) -> str:
        work = channel.stream_stream(f"{SERVICE}/Work", pb.WorkerMessage.SerializeToString, pb.NodeMessage.FromString)
        self._token, silence = self._transport.metadata(), math.inf
        self._silence_deadline = time.monotonic() + WELCOME_SECONDS
        self._call = call = work(self._write(self._stream), metadata=self._token)
        if self._closing.is_set():
            return "the worker is stopping"
        for message in call:
            if self._welcomed_at is None:
                if not message.welcome.accepted:
                    return "the node sent no welcome"
                silence = self._welcome(message.welcome, dict(call.initial_metadata()))
            self._silence_deadline = time.monotonic() + silence
            self._start_jobs(self._session.receive(message))
            if message.drain:
                return "the node is draining"
        return "the node closed the stream"

    def _write(self, stream: Stream) -> Iterator[pb.WorkerMessage]:
        """gRPC consumes this iterator in another thread."""
        hello = pb.RegisterRequest(tokens=self._session.tokens(), worker_session_id=self._session_id)
        hello.MergeFrom(self._hello)
        yield pb.WorkerMessage(hello=hello)
        while messages := self._session.wait_for_messages(stream):
            yield from messages

    def _welcome(self, welcome: pb.RegisterResponse, headers: dict[str, str | bytes]) -> float:
        """Starts using the stream. Returns the seconds of silence after which it counts as dead."""
        self._welcomed_at, self._token_retried = time.monotonic(), False
        self._store_session(welcome.worker_session_id)
        self._stream.heartbeat_interval = welcome.heartbeat_interval_ms / 1000 or 5
        self._stream.limits = Limits(
            welcome.max_message_bytes or int(headers.get("orbit-max-message-bytes", Limits.message)),
            welcome.max_payload_bytes or int(headers.get("orbit-max-payload-bytes", Limits.payload)),
        )
        self._session.attach(self._stream)
        log.info("connected to %s", self._address)
        for warning in welcome.warnings:
            log.log(logging.INFO if self._connections else logging.WARNING, "%s", warning)
        self._emit(Connected(self._address, self._connections))
        self._connections += 1
        # Only nodes that send the limit headers answer every heartbeat.
        return welcome.session_timeout_ms / 2000 if "orbit-max-message-bytes" in headers else math.inf

    def _store_session(self, session_id: str | None) -> None:
        previous, self._session_id = self._session_id, session_id
        if self._file is None or previous == session_id:
            return
        try:
            if session_id is None:
                self._file.unlink(missing_ok=True)
            else:
                temporary = self._file.with_name(f"{self._file.name}.tmp")
                temporary.write_text(session_id)
                temporary.replace(self._file)
        except OSError as error:
            log.warning("cannot update the session file: %s", error)


def _read_session(file: Path) -> str | None:
    file.parent.mkdir(parents=True, exist_ok=True)
    # A power cut can leave a file filled with NUL bytes.
    content = file.read_bytes().strip(b"\0 \r\n") if file.exists() else b""
    if not re.fullmatch(b"[!-~]{0,200}", content):
        raise ValueError(f"{file} does not hold a session id; remove it or choose another session_file")
    return content.decode() or None
