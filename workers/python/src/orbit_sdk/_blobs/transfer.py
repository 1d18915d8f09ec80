"""Writes the blobs of outgoing payloads, and reads and checks those of incoming ones."""

import asyncio
import hashlib
import logging
import threading
import time
from typing import Any

from .. import _json
from .._blob_ref import KEY, BlobRef
from .._errors import OrbitError
from .._transport import Backoff
from .split import SMALL_BYTES, Split
from .stores import BlobStore

log = logging.getLogger("orbit_sdk")

PAYLOAD_BYTES = 2 << 20
RETRYABLE_CODES = ("BLOB_MISSING", "BLOB_UNAVAILABLE")


class Blobs:
    """The `blobs` option of workers and clients, which keeps fields in `store` and passes references.

    Binary fields always move there, and so do the largest fields of a payload over `threshold_bytes`. The blobs of one
    payload can have `max_bytes` together. A failed write is retried for `retry_for` seconds.
    """

    def __init__(
        self,
        store: BlobStore,
        *,
        threshold_bytes: int = PAYLOAD_BYTES,
        max_bytes: int = 256 << 20,
        retry_for: float = 30,
    ) -> None:
        if not (hasattr(store, "put") and hasattr(store, "get")):
            raise TypeError("Blobs takes a store, such as FolderStore(path) or S3Store(client, bucket)")
        if not SMALL_BYTES <= threshold_bytes <= PAYLOAD_BYTES:
            raise ValueError(f"threshold_bytes must be from {SMALL_BYTES} to {PAYLOAD_BYTES}; got {threshold_bytes!r}")
        if not (max_bytes >= 0 and retry_for >= 0):
            raise ValueError("max_bytes and retry_for must be zero or more")
        self._store, self._threshold, self._max_bytes, self._retry_for = store, threshold_bytes, max_bytes, retry_for

    def save(self, value: Any) -> Any:
        """Stores the large and binary fields, and returns JSON with references. It blocks, and raises `OrbitError`."""
        return _json.parse(self._encode(value, threading.Event()))

    def load(self, value: Any, path: str = "value") -> Any:
        """Replaces the references in parsed JSON. It blocks, and raises an `OrbitError` that begins with `path`."""
        total_bytes = 0

        def visit(value: Any, path: str) -> Any:
            nonlocal total_bytes
            if isinstance(value, list):
                return [visit(item, f"{path}[{index}]") for index, item in enumerate(value)]
            if not isinstance(value, dict):
                return value
            if KEY not in value:
                return {key: visit(item, f"{path}.{key}") for key, item in value.items()}
            try:
                reference = BlobRef.parse(value)
                total_bytes += reference["size"]
                self._check_size(total_bytes)
                data = self._read(reference, path)
                return data if reference["type"] == "bytes" else visit(_json.parse(data), path)
            except ValueError as error:
                raise OrbitError("BLOB_INVALID", f"{path}: {error}") from None

        return visit(value, path)

    def _encode(self, value: Any, cancelled: threading.Event, limit: int = PAYLOAD_BYTES) -> bytes:
        split = Split(value, min(self._threshold, limit))
        self._check_size(split.total_bytes)
        for name, data in split.blobs.items():
            self._write(name, data, cancelled)
        return split.payload

    def _check_size(self, size: int) -> None:
        if size > self._max_bytes:
            message = f"the blobs of this payload exceed {self._max_bytes} bytes; divide the data, or raise max_bytes"
            raise OrbitError("BLOB_TOO_LARGE", message)

    def _write(self, name: str, data: bytes, cancelled: threading.Event) -> None:
        backoff, deadline = Backoff(), time.monotonic() + self._retry_for
        while True:
            try:
                return self._store.put(name, data)
            except Exception as error:
                message, left = f"cannot write blob {name} to {self._store}: {error}", deadline - time.monotonic()
                log.warning("%s", message)
                if left <= 0 or cancelled.wait(min(left, backoff.next_delay())):
                    raise OrbitError("BLOB_UNAVAILABLE", message) from error

    def _read(self, reference: BlobRef, path: str) -> bytes:
        subject = f"{path}: blob {reference[KEY]} in {self._store}"
        try:
            data = self._store.get(reference[KEY])
        except Exception as error:
            raise OrbitError("BLOB_UNAVAILABLE", f"{subject} cannot be read: {error}") from error
        if data is None:
            raise OrbitError("BLOB_MISSING", f"{subject} is missing; restore it, or use the store of its writer")
        if len(data) != reference["size"] or hashlib.sha256(data).hexdigest() != reference[KEY]:
            raise OrbitError("BLOB_ALTERED", f"{subject} does not match its hash or size; restore it")
        return data


def check_option(blobs: object) -> Blobs | None:
    if not isinstance(blobs, Blobs | None):
        raise TypeError("blobs must be an instance of Blobs, as in blobs=Blobs(FolderStore(path))")
    return blobs


class Payloads:
    """A client's payloads, with or without the option."""

    def __init__(self, blobs: Blobs | None) -> None:
        self._blobs = check_option(blobs)

    async def encode(self, value: Any, limit: int = PAYLOAD_BYTES) -> bytes | None:
        if value is None:
            return None
        if self._blobs is None:
            return _json.encode(value)
        cancelled = threading.Event()
        try:
            return await asyncio.to_thread(self._blobs._encode, value, cancelled, limit)
        finally:
            cancelled.set()

    async def load(self, value: Any, path: str) -> Any:
        return await asyncio.to_thread(self._blobs.load, value, path) if self._blobs else value
