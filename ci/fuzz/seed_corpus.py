"""seed_corpus.py FOLDER: adds inputs from the repository's examples and golden files to FOLDER/TARGET/."""

import hashlib
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOKEN = rb"AQAAAA[A-Za-z0-9_-]{23,}"


def files(*patterns: str) -> Iterator[bytes]:
    """The contents of the matching files. A pattern without a match means that its files have moved."""
    for pattern in patterns:
        paths = sorted(ROOT.glob(pattern))
        if not paths:
            sys.exit(f"seed_corpus.py: no file matches {pattern}")
        yield from (path.read_bytes() for path in paths)


def matches(regex: bytes, *patterns: str) -> Iterator[bytes]:
    for text in files(*patterns):
        yield from re.findall(regex, text, re.MULTILINE)


def field(number: int, body: bytes) -> bytes:
    """A length-delimited protobuf field."""
    encoded, length = bytearray([number << 3 | 2]), len(body)
    while length > 0x7F:
        encoded.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes(encoded) + bytes([length]) + body


def documents() -> Iterator[bytes]:
    yield from (text for text in files("examples/**/*.yaml") if re.search(rb"^steps:", text, re.MULTILINE))
    yield from files("workflow/tests/golden/normal_form/*")
    yield b"{name: w, version: 1.0.0, input: {pattern: '(?=a(?![(]))(?<=b)(?<!c)'}, steps: [{id: a, compute: '1'}]}"


def expressions() -> Iterator[bytes]:
    yield from matches(rb"\$\{([^}\n]+)\}", "examples/**/*.yaml")
    yield from matches(rb'"([^"\n]*\$\{[^"\n]+)"', "examples/**/*.yaml")
    yield from matches(rb'\(r?"([^"\n]+)", ', "workflow/src/expression/tests/*.rs")


def cron_expressions() -> Iterator[bytes]:
    yield from matches(rb'\("([^"\n]+)", "', "workflow/src/calendar/tests.rs")


def rates() -> Iterator[bytes]:
    yield from matches(rb"([0-9]+/[0-9A-Za-z]+)", "actors/src/limit/rate.rs")


def tokens() -> Iterator[bytes]:
    yield from matches(TOKEN, "workflow/src/command/token.rs", "workflow/tests/golden/events.jsonl")


def raft_records() -> Iterator[bytes]:
    return (bytes.fromhex(text.decode()) for text in matches(rb'"((?:[0-9a-f]{2}){3,})"', "raft/src/golden_test.rs"))


def stored_rows() -> Iterator[bytes]:
    yield from raft_records()
    for text in matches(rb"\s((?:[0-9a-f]{2})+)$", "actors/tests/golden/history.txt", "workflow/tests/golden/rows.txt"):
        yield bytes.fromhex(text.decode())


def peer_frames() -> Iterator[bytes]:
    """Golden records and tokens inside the messages of peer.proto and node.proto."""
    vote, json = bytes.fromhex("080310021801"), b'{"a": [1, "b"]}'
    appends = [field(1, vote) + field(3, field(2, record[1:])) for record in raft_records()]
    asks = [field(kind, field(1, token) + field(2, json)) for token in tokens() for kind in (3, 4, 5, 7)]
    for body in appends + [field(3, field(1, b"order-1") + ask) for ask in asks]:
        yield body
        yield field(1, field(4, body))


def tapes() -> Iterator[bytes]:
    """Pseudo-random choices for the generator of schemas and payloads."""
    for seed in range(200):
        yield hashlib.shake_128(bytes([seed])).digest(400 + seed % 2)


TARGETS: dict[str, Callable[[], Iterator[bytes]]] = {
    "contract": tapes,
    "cron": cron_expressions,
    "document": documents,
    "expression": expressions,
    "token": tokens,
    "peer_frame": peer_frames,
    "rate": rates,
    "stored_row": stored_rows,
}


def main(corpus: Path) -> None:
    for target, generate in TARGETS.items():
        inputs = set(generate())
        if not inputs:
            sys.exit(f"seed_corpus.py: found no inputs for {target}")
        (corpus / target).mkdir(parents=True, exist_ok=True)
        for data in inputs:
            # libFuzzer names its own files in the same way.
            (corpus / target / hashlib.sha1(data, usedforsecurity=False).hexdigest()).write_bytes(data)
        print(f"{target}: {len(inputs)} seed inputs")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
