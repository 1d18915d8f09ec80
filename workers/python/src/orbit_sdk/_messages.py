"""Builds results and stream messages within a node's size limits."""

import logging
from dataclasses import dataclass

from . import _json
from ._errors import Failure
from ._failures import retry_after_ms
from ._gen import worker_pb2 as pb
from ._handler import Outcome

log = logging.getLogger("orbit_sdk")

ERROR_MESSAGE_BYTES = 16 << 10
# Upper bound of a field's tag and length prefix.
FIELD_OVERHEAD = 8

Part = pb.Result | pb.TaskHeartbeatRequest | pb.UpdateFunctionRequest


@dataclass(frozen=True)
class Limits:
    message: int = 4 << 20
    payload: int = 2 << 20

    def allow(self, part: pb.Result | pb.TaskHeartbeatRequest, payload: bytes) -> bool:
        return len(payload) <= self.payload and part.ByteSize() + FIELD_OVERHEAD <= self.message


def result(token: str, outcome: Outcome) -> pb.Result:
    if not isinstance(outcome, Failure):
        if outcome.deferred:
            return pb.Result(defer=pb.DeferRequest(token=token))
        return pb.Result(complete=pb.CompleteRequest(token=token, output=outcome.json))
    try:
        return _failure(token, outcome)
    except BaseException:  # noqa: BLE001 - the fields of a user's failure can be objects that raise anything
        message = f"the fields of a {type(outcome).__name__} cannot be read"
        return _failure(token, Failure("UNHANDLED_ERROR", message, unknown=True))


def _failure(token: str, outcome: Failure) -> pb.Result:
    fail = pb.FailRequest(
        token=token,
        error_code=_text(outcome.code),
        error_message=_text(outcome.message),
        retryable=bool(outcome.retryable),
        unknown=bool(outcome.unknown),
        retry_after_ms=retry_after_ms(outcome) or None,
    )
    if outcome.details is not None:
        try:
            fail.details = _json.encode(outcome.details)
        except Exception:
            log.exception("the details of failure %s are not JSON and were dropped", fail.error_code)
    return pb.Result(fail=fail)


def fit(original: pb.Result, limits: Limits) -> pb.Result:
    """Turns an oversized output into a failure, and drops oversized failure details."""
    if limits.allow(original, original.complete.output or original.fail.details):
        return original
    if original.HasField("fail"):
        log.warning("the details of failure %s are too large and were dropped", original.fail.error_code)
        original.fail.ClearField("details")
        return original
    size, limit = len(original.complete.output), min(limits.payload, limits.message)
    message = f"the output has {size} bytes and the limit is {limit}; set the option blobs, or return a reference"
    return result(original.complete.token, Failure("OUTPUT_TOO_LARGE", message, retryable=False, unknown=True))


def replacement(refused: pb.Result, ack: pb.Ack) -> pb.Result:
    """A failure to report in place of a result that the node cannot read. Without one, the task would run again."""
    if refused.HasField("complete"):
        return result(ack.token, Failure("INVALID_OUTPUT", ack.reason, retryable=False, unknown=True))
    if refused.HasField("defer"):
        return result(ack.token, Failure("NO_COMPLETION_TOKEN", ack.reason, retryable=False, unknown=True))
    fail, details = refused.fail, {"error_code": refused.fail.error_code}
    return result(
        ack.token,
        Failure("TASK_FAILED", fail.error_message, retryable=fail.retryable, unknown=fail.unknown, details=details),
    )


def split(first: pb.WorkerMessage, parts: list[Part], limits: Limits) -> list[pb.WorkerMessage]:
    """Adds the parts to `first` in order, and starts another message whenever one is full."""
    messages, size = [first], first.ByteSize()
    for part in parts:
        added = part.ByteSize() + FIELD_OVERHEAD
        if size and size + added > limits.message:
            messages.append(pb.WorkerMessage())
            size = 0
        size += added
        if isinstance(part, pb.Result):
            messages[-1].results.append(part)
        elif isinstance(part, pb.UpdateFunctionRequest):
            messages[-1].function_updates.append(part)
        else:
            messages[-1].task_heartbeats.append(part)
    return messages if size else []


def _text(value: object) -> str:
    return str(value).encode(errors="replace")[:ERROR_MESSAGE_BYTES].decode(errors="ignore")
