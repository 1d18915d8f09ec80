"""Worker and client for the Orbit workflow runtime."""

from . import events, testing
from ._client import Client, Execution
from ._context import Context
from ._errors import ExecutionFailed, Failure, OrbitError
from ._transport import Tls
from ._worker import Worker

__version__ = "0.1.0"
__all__ = [
    "Client",
    "Context",
    "Execution",
    "ExecutionFailed",
    "Failure",
    "OrbitError",
    "Tls",
    "Worker",
    "__version__",
    "events",
    "testing",
]
