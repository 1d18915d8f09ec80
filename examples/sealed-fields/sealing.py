"""Seals fields with a key per person, so that Orbit holds only ciphertext. It needs the package `cryptography`."""

import base64
import hashlib
import os
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESSIV
from orbit_sdk import Failure


@dataclass(frozen=True)
class Sealed:
    key_id: str
    sealed: str


class Keys:
    """A folder with one file per key. Replace it with your key service."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def get(self, key_id: str) -> bytes:
        try:
            key = self._path(key_id).read_bytes()
        except OSError as error:
            raise Failure("KEY_UNAVAILABLE", f"cannot read the key {key_id}: {error}") from error
        if not key:
            raise Failure("KEY_DESTROYED", f"the key {key_id} was destroyed", retryable=False)
        return key

    def get_or_create(self, key_id: str) -> bytes:
        if not self._path(key_id).exists():
            with tempfile.NamedTemporaryFile(dir=self._folder, buffering=0) as draft, suppress(FileExistsError):
                draft.write(AESSIV.generate_key(512))
                os.fsync(draft.fileno())
                # A link never overwrites, so concurrent callers agree on one key.
                os.link(draft.name, self._path(key_id))
        _sync(self._folder)
        return self.get(key_id)

    def destroy(self, key_id: str) -> None:
        """Leaves an empty file, so that a late request cannot create a new key."""
        if not self._path(key_id).exists():
            raise KeyError(f"there is no key {key_id}, so nothing was destroyed; check the id")
        self._path(key_id).write_bytes(b"")
        _sync(self._path(key_id))
        _sync(self._folder)

    def _path(self, key_id: str) -> Path:
        return self._folder / hashlib.sha256(key_id.encode()).hexdigest()


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def seal(keys: Keys, key_id: str, field: str, text: str) -> Sealed:
    ciphertext = AESSIV(keys.get_or_create(key_id)).encrypt(text.encode(), [field.encode()])
    return Sealed(key_id, base64.b64encode(ciphertext).decode())


def unseal(keys: Keys, field: str, value: Sealed) -> str:
    cipher = AESSIV(keys.get(value.key_id))
    try:
        return cipher.decrypt(base64.b64decode(value.sealed), [field.encode()]).decode()
    except InvalidTag, ValueError:
        raise Failure("SEAL_BROKEN", f"{field} was altered, or sealed as another field", retryable=False) from None
