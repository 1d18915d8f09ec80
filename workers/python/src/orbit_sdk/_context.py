"""A handler's view of its task."""

import asyncio
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from . import _json


@dataclass(frozen=True, kw_only=True, eq=False)
class Context:
    """Metadata and controls of one attempt. Its methods are thread-safe."""

    task: str
    version: str
    workflow: str
    workflow_version: str
    execution_id: str
    run: int
    step_id: str
    idempotency_key: str
    """The same for every attempt and redelivery of this step."""
    attempt: int
    redelivery: bool
    deadline: datetime | None
    """The end of this attempt, by the node's clock."""
    last_details: Any
    """The last heartbeat details of an earlier delivery, or None."""
    traceparent: str | None
    """W3C trace context: the parent of the handler's spans."""
    _cancel: threading.Event = field(repr=False)
    _heartbeat: Callable[[bytes | None], None] = field(repr=False)

    def heartbeat(self, details: Any = None) -> None:
        """Reports progress without blocking. With None, the earlier details stay."""
        self._heartbeat(None if details is None else _json.encode(details))

    @property
    def cancelled(self) -> bool:
        """True after a cancel, a time-out or the end of the shutdown grace period."""
        return self._cancel.is_set()

    def raise_if_cancelled(self) -> None:
        """Raises `asyncio.CancelledError` if the task is cancelled."""
        if self.cancelled:
            raise asyncio.CancelledError

    def sleep(self, seconds: float) -> None:
        """`time.sleep` for a plain `def` handler. Raises `asyncio.CancelledError` as soon as the task is cancelled."""
        self._cancel.wait(seconds)
        self.raise_if_cancelled()
