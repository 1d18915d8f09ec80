"""Addresses, credentials and backoff, shared by the worker and the client."""

import ipaddress
import itertools
import os
import random
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc

from ._errors import OrbitError

Addresses = str | Sequence[str] | Callable[[], str]
Token = str | Callable[[], str] | None
Metadata = tuple[tuple[str, str], ...]

# In gRPC's order of precedence.
PROXY_VARIABLES = ("grpc_proxy", "https_proxy", "http_proxy")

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

    def __init__(
        self,
        addresses: Addresses,
        tls: Tls | None,
        token: Token,
        token_file: str | Path | None,
        *,
        random_start: bool = False,
    ) -> None:
        if token is not None and token_file is not None:
            raise ValueError("pass either token or token_file")
        self._tls, self._token = tls, token if token_file is None else TokenFile(token_file)
        self._last_direct: set[str] = set()
        self._next_address = addresses if callable(addresses) else _rotation(_parse(addresses), random_start)
        # Unusable credentials fail here instead of in every attempt to connect.
        self.credentials()
        if not callable(token):
            self.metadata()

    def next_address(self) -> str:
        """The address for the next connection. A loopback address is tried directly and through the proxy in turn."""
        address = self._next_address()
        self._last_direct ^= {address}
        return address if address in self._last_direct else _ThroughProxy(address)

    def open(self, address: str) -> grpc.Channel:
        if credentials := self.credentials():
            return grpc.secure_channel(str(address), credentials, _options(address))
        return grpc.insecure_channel(str(address), _options(address))

    def open_async(self, address: str) -> grpc.aio.Channel:
        if credentials := self.credentials():
            return grpc.aio.secure_channel(str(address), credentials, _options(address))
        return grpc.aio.insecure_channel(str(address), _options(address))

    def credentials(self) -> grpc.ChannelCredentials | None:
        if self._tls is None:
            return None
        return grpc.ssl_channel_credentials(_pem(self._tls.ca), _pem(self._tls.key), _pem(self._tls.cert))

    def metadata(self) -> Metadata:
        token = self._token() if callable(self._token) else self._token
        if token is None:
            return ()
        if not re.fullmatch("[!-~]+", token.strip()):
            raise ValueError("a token must be one word of printable ASCII")
        return (("authorization", f"Bearer {token.strip()}"),)


class TokenFile:
    """Reads the token for each use. While the file is missing or empty during a rotation, the last token stays."""

    def __init__(self, path: str | Path) -> None:
        self._path = Path(path)
        self._token = self._path.read_text().strip()
        if not self._token:
            raise ValueError(f"the token file {path} is empty")

    def __call__(self) -> str:
        with suppress(OSError):
            self._token = self._path.read_text().strip() or self._token
        return self._token


class _ThroughProxy(str):
    """An address to which the proxy settings apply even if it is a loopback address."""


class Backoff:
    """Exponential delays with jitter."""

    def __init__(self, first: float = 0.1) -> None:
        self._limit = first

    def next_delay(self) -> float:
        limit, self._limit = self._limit, min(2 * self._limit, 5.0)
        # Processes that seed the global generator alike must still get different delays.
        return random.SystemRandom().uniform(limit / 2, limit)


def node_code(error: grpc.RpcError) -> str | None:
    """Orbit's error code, or None if the error comes from the network or a proxy."""
    trailers: Any = error.trailing_metadata() or ()  # The stubs omit that the entries are pairs.
    return next((value for key, value in trailers if key == "orbit-error-code"), None)


def orbit_error(error: grpc.RpcError, address: str) -> OrbitError:
    code, message = node_code(error), error.details() or ""
    if code == "METHOD_NOT_ALLOWED":
        message += "; the node is too old for this call, so upgrade it"
    if code == "PAYLOAD_TOO_LARGE":
        message += "; the option blobs keeps the large fields of a payload outside Orbit"
    if code is None and (variable := _proxy_variable(address)):
        proxy = os.environ[variable].rpartition("@")[2]  # Without its password.
        message += f" ({variable} names the proxy {proxy}, which applies unless no_proxy lists the node)"
    return OrbitError(code or error.code().name, message)


def _proxy_variable(address: str) -> str | None:
    """The variable that gRPC takes its proxy from. Only `grpc_proxy` always applies to a loopback address."""
    host = address.rpartition(":")[0].strip("[]").lower()
    try:
        loopback = ipaddress.ip_address(host).is_loopback
    except ValueError:
        loopback = host == "localhost" or host.endswith(".localhost")
    direct = loopback and not isinstance(address, _ThroughProxy)
    return next((name for name in PROXY_VARIABLES[: 1 if direct else None] if os.environ.get(name)), None)


def _options(address: str) -> tuple[tuple[str, int], ...]:
    return (*CHANNEL_OPTIONS, ("grpc.enable_http_proxy", int(_proxy_variable(address) is not None)))


def _rotation(addresses: list[str], random_start: bool) -> Callable[[], str]:
    def rotate() -> Iterator[str]:
        # Drawn at the first use, so that processes forked from one parent differ.
        first = random.SystemRandom().randrange(len(addresses)) if random_start else 0
        yield from addresses[first:] + addresses[:first]

    return itertools.cycle(rotate()).__next__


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
