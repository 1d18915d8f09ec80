"""Worker and client for the Orbit workflow runtime."""

from . import api, events, testing
from ._blob_ref import BlobRef
from ._blobs.stores import BlobStore, FolderStore, S3Store
from ._blobs.transfer import Blobs
from ._callbacks import DeferredResult, KeyedSignal
from ._changes import Change, ChangeOptions, ChangePage
from ._client import Client
from ._context import CancelReason, Context, LogFilter, current_context
from ._errors import ExecutionFailed, Failure, OrbitError
from ._execution import Execution
from ._functions.context import FunctionContext
from ._functions.current import current_function_context
from ._functions.definition import Attribute, Function
from ._functions.options import Compensation, Retry
from ._functions.received import ReceivedSignal
from ._functions.step import Done, RaceResult, Step, StepFailed
from ._functions.targets import HTTP, Sends, Signal, Task, Workflow
from ._interceptor import Call, Interceptor
from ._listing import Count, ExecutionSummary, Filter, Page, RunSummary
from ._reply import ReplyTimeout, SignalStart, SignalUnanswered
from ._schedule import Occurrence, Schedule, ScheduleSettings, ScheduleState
from ._stream import Update
from ._sync_client import SyncClient, SyncExecution, SyncSchedule
from ._transport import Tls
from ._worker import Worker

__version__ = "0.10.0"
__all__ = [
    "HTTP",
    "Attribute",
    "BlobRef",
    "BlobStore",
    "Blobs",
    "Call",
    "CancelReason",
    "Change",
    "ChangeOptions",
    "ChangePage",
    "Client",
    "Compensation",
    "Context",
    "Count",
    "DeferredResult",
    "Done",
    "Execution",
    "ExecutionFailed",
    "ExecutionSummary",
    "Failure",
    "Filter",
    "FolderStore",
    "Function",
    "FunctionContext",
    "Interceptor",
    "KeyedSignal",
    "LogFilter",
    "Occurrence",
    "OrbitError",
    "Page",
    "RaceResult",
    "ReceivedSignal",
    "ReplyTimeout",
    "Retry",
    "RunSummary",
    "S3Store",
    "Schedule",
    "ScheduleSettings",
    "ScheduleState",
    "Sends",
    "Signal",
    "SignalStart",
    "SignalUnanswered",
    "Step",
    "StepFailed",
    "SyncClient",
    "SyncExecution",
    "SyncSchedule",
    "Task",
    "Tls",
    "Update",
    "Worker",
    "Workflow",
    "__version__",
    "api",
    "current_context",
    "current_function_context",
    "events",
    "testing",
]
