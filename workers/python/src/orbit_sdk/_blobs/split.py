"""Divides a value into a payload and its blobs, without I/O.

A repeated start must produce the same payload, so these rules must not change. The TypeScript SDK has the same ones.
"""

import hashlib
import json
from typing import Any

from .. import _json
from .._blob_ref import KEY

# A value up to this size moves only with its container.
SMALL_BYTES = 1024
# A payload shrinks to this fraction of the threshold, so that a workflow can combine several.
SHRINK_FACTOR = 8

_CANONICAL = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), sort_keys=True)


class Split:
    def __init__(self, value: Any, threshold: int) -> None:
        self.blobs: dict[str, bytes] = {}
        self.total_bytes = 0
        self.payload = _json.encode(_json.replace_binary(value, lambda data: self._move(data, "bytes")))
        if len(self.payload) > threshold:
            budget = max(threshold // SHRINK_FACTOR, SMALL_BYTES)
            self.payload = _json.encode(self._shrink(_json.parse(self.payload), budget))

    def _move(self, data: bytes, type: str) -> dict[str, Any]:
        name = hashlib.sha256(data).hexdigest()
        self.blobs[name] = data
        self.total_bytes += len(data)
        return {KEY: name, "size": len(data), "type": type}

    def _shrink(self, value: Any, budget: int) -> Any:
        if len(data := _canonical(value)) <= budget:
            return value
        members = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
        sizes = sorted(len(_canonical(member)) for member in members)
        share = _share(sizes, budget - len(data) + sum(sizes))
        if share < SMALL_BYTES:
            return self._move(data, "json")
        if isinstance(value, dict):
            return {key: self._shrink(member, share) for key, member in value.items()}
        return [self._shrink(member, share) for member in value]


def _canonical(value: Any) -> bytes:
    return _CANONICAL.encode(value).encode()


def _share(sizes: list[int], room: int) -> int:
    """The largest size per member with which all fit into `room`. `sizes` ascend."""
    for index, size in enumerate(sizes):
        if size > (share := room // (len(sizes) - index)):
            return share
        room -= size
    return 0
