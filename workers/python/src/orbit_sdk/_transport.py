"""Addresses, credentials and backoff, shared by the worker and the client."""

import itertools
import random
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc

from ._errors import OrbitError

Addresses = str | Sequence[str] | Callable[[], str]
Token = str | Callable[[], str] | None

CHANNEL_OPTIONS = (
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    # The node bounds its messages, and its limit is configurable.
    ("grpc.max_receive_message_length", -1),
    # A new channel must not inherit the connection or the backoff of an old one.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.max_reconnect_backoff_ms", 3_000),
)


@dataclass(frozen=True)
class Tls:
    """Paths of PEM files. Without `ca`, gRPC's default roots apply. `cert` and `key` turn on mutual TLS."""

    ca: str | Path | None = None
    cert: str | Path | None = None
    key: str | Path | None = None

    def __post_init__(self) -> None:
        if bool(self.cert) != bool(self.key):
            raise ValueError("a client certificate needs both cert and key")


class Transport:
    """The nodes to connect to, and the credentials to present."""

    def __init__(self, addresses: Addresses, tls: Tls | None, token: Token) -> None:
        self._tls, self._token = tls, token
        self.next_address = addresses if callable(addresses) else itertools.cycle(_parse(addresses)).__next__
        # Unusable credentials fail here instead of in every attempt to connect.
        self.credentials()
        if not callable(token):
            self.metadata()

    def credentials(self) -> grpc.ChannelCredentials | None:
        if self._tls is None:
            return None
        return grpc.ssl_channel_credentials(_pem(self._tls.ca), _pem(self._tls.key), _pem(self._tls.cert))

    def metadata(self) -> tuple[tuple[str, str], ...]:
        token = self._token() if callable(self._token) else self._token
        if token is None:
            return ()
        if not re.fullmatch("[!-~]+", token.strip()):
            raise ValueError("a token must be one word of printable ASCII")
        return (("authorization", f"Bearer {token.strip()}"),)


class Backoff:
    """Exponential delays with jitter."""

    def __init__(self, first: float = 0.1) -> None:
        self._limit = first

    def next_delay(self) -> float:
        limit, self._limit = self._limit, min(2 * self._limit, 5.0)
        # Processes that seed the global generator alike must still get different delays.
        return random.SystemRandom().uniform(limit / 2, limit)


def orbit_error(error: grpc.RpcError) -> OrbitError:
    trailers: Any = error.trailing_metadata() or ()  # The stubs omit that the entries are pairs.
    codes = (value for key, value in trailers if key == "orbit-error-code")
    return OrbitError(next(codes, error.code().name), error.details() or "")


def _parse(addresses: str | Sequence[str]) -> list[str]:
    parsed = [address.strip() for address in (addresses.split(",") if isinstance(addresses, str) else addresses)]
    if not parsed or not all(re.fullmatch(r"[^/\s]+:\d{1,5}", address) for address in parsed):
        raise ValueError(f"expected gRPC addresses such as 127.0.0.1:7401, without a scheme; got {addresses!r}")
    return parsed


def _pem(path: str | Path | None) -> bytes | None:
    if path is None:
        return None
    content = Path(path).read_bytes()
    if b"-----BEGIN " not in content:
        raise ValueError(f"{path} is not a PEM file")
    return content
