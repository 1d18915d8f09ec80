"""The places that hold blobs."""

import os
import uuid
from contextlib import closing
from pathlib import Path
from typing import Any, Protocol


class BlobStore(Protocol):
    """Holds bytes under their SHA-256. Several threads call it. Error messages include its `str`."""

    def put(self, name: str, data: bytes) -> None:
        """Writes atomically and durably. It overwrites an existing blob, which renews its age."""

    def get(self, name: str) -> bytes | None:
        """Returns None if there is no such blob."""


class FolderStore:
    """A folder that all workers and clients share. It is never created, because a missing one may be unmounted.

    An unmounted share can also leave an empty local folder. `marker` names a file on the share, relative to `path`,
    without which every read and write fails.
    """

    def __init__(self, path: str | Path, *, marker: str | Path | None = None) -> None:
        self._path = Path(path).absolute()
        self._marker = None if marker is None else self._path / marker

    def __str__(self) -> str:
        return str(self._path)

    def put(self, name: str, data: bytes) -> None:
        self._check_marker()
        partial = self._path / f"{uuid.uuid4()}.partial"
        try:
            with open(partial, "xb", opener=lambda path, flags: os.open(path, flags, 0o640)) as file:
                file.write(data)
                file.flush()
                os.fsync(file.fileno())
            partial.replace(self._path / name)
        finally:
            partial.unlink(missing_ok=True)
        if os.name != "nt":
            folder = os.open(self._path, os.O_RDONLY)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)
        self._check_marker()  # The share may have gone since the first check.

    def get(self, name: str) -> bytes | None:
        self._check_marker()
        try:
            return (self._path / name).read_bytes()
        except FileNotFoundError:
            self._path.stat()  # A missing folder is an outage.
            self._check_marker()
            return None

    def _check_marker(self) -> None:
        if self._marker is not None and not self._marker.is_file():
            raise OSError(f"the marker file {self._marker} is missing; mount the share, or create the file on it")


class S3Store:
    """A bucket. `client` is a `boto3.client("s3")`, which brings the endpoint, credentials and timeouts."""

    def __init__(self, client: Any, bucket: str, prefix: str = "") -> None:
        self._client, self._bucket, self._prefix = client, bucket, prefix

    def __str__(self) -> str:
        return f"s3://{self._bucket}/{self._prefix}"

    def put(self, name: str, data: bytes) -> None:
        self._client.put_object(Bucket=self._bucket, Key=self._prefix + name, Body=data)

    def get(self, name: str) -> bytes | None:
        try:
            response = self._client.get_object(Bucket=self._bucket, Key=self._prefix + name)
        except self._client.exceptions.NoSuchKey:
            return None
        with closing(response["Body"]) as body:
            return bytes(body.read())
