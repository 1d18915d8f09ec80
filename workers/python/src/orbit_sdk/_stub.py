"""Every unary method of the client API, with the generated messages."""

from collections.abc import Callable, Coroutine
from typing import Any

from google.protobuf.message import Message

from ._gen import orbit_pb2 as pb
from ._rpc import Rpc
from ._times import to_seconds

METHODS = {
    method.name: method
    for service in pb.DESCRIPTOR.services_by_name.values()
    for method in service.methods
    if not method.server_streaming
}
READ_ONLY_PREFIXES = ("Get", "List", "Count", "Read", "Query", "Wait", "Check", "Preview")


class Stub:
    """Calls the methods of `OrbitService` and `PayloadService`, as in `stub.ListQueues(api.ListQueuesRequest())`.

    Calls share the client's connection, credentials and interceptors, and raise `OrbitError`. The keyword `timeout`
    limits each attempt. A call that changes something is retried only if it had no effect.
    """

    def __init__(self, rpc: Rpc, run: Callable[[Coroutine[Any, Any, Any]], Any] = lambda call: call) -> None:
        self._rpc, self._run = rpc, run

    def __dir__(self) -> list[str]:
        return list(METHODS)

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if (method := METHODS.get(name)) is None:
            raise AttributeError(f"the client API has no unary method {name}")
        path, response = f"{method.containing_service.name}/{name}", getattr(pb, method.output_type.name)

        def call(request: Message, *, timeout: float | None = None) -> Any:
            if not isinstance(request, getattr(pb, method.input_type.name)):
                raise TypeError(f"{name} takes orbit_sdk.api.{method.input_type.name}; got {type(request)!r}")
            read_only = name.startswith(READ_ONLY_PREFIXES)
            seconds = None if timeout is None else to_seconds("timeout", timeout)
            return self._run(self._rpc.call(path, request, response, timeout=seconds, idempotent=read_only))

        return call
