"""Worker and client for the Orbit workflow runtime."""

from . import api, events, testing
from ._callbacks import DeferredResult, KeyedSignal
from ._client import Client
from ._context import CancelReason, Context, LogFilter, current_context
from ._errors import ExecutionFailed, Failure, OrbitError
from ._execution import Execution
from ._interceptor import Call, Interceptor
from ._listing import Count, ExecutionSummary, Filter, Page, RunSummary
from ._schedule import Occurrence, Schedule, ScheduleSettings, ScheduleState
from ._stream import Update
from ._sync_client import SyncClient, SyncExecution, SyncSchedule
from ._transport import Tls
from ._worker import Worker

__version__ = "0.1.0"
__all__ = [
    "Call",
    "CancelReason",
    "Client",
    "Context",
    "Count",
    "DeferredResult",
    "Execution",
    "ExecutionFailed",
    "ExecutionSummary",
    "Failure",
    "Filter",
    "Interceptor",
    "KeyedSignal",
    "LogFilter",
    "Occurrence",
    "OrbitError",
    "Page",
    "RunSummary",
    "Schedule",
    "ScheduleSettings",
    "ScheduleState",
    "SyncClient",
    "SyncExecution",
    "SyncSchedule",
    "Tls",
    "Update",
    "Worker",
    "__version__",
    "api",
    "current_context",
    "events",
    "testing",
]
