"""The names and keys of steps."""

import hashlib
import re

STEP_ID = re.compile("[a-z_][a-z0-9_]{0,63}")
WORD_START = re.compile("(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
INSTANCE = re.compile(r"(\.\w+)@\w+(#\d+)?")


def step_id(name: str) -> str:
    """The recorded form of a name: `sendEmail` becomes `send_email`. Running executions depend on it."""
    if not isinstance(name, str) or not name:
        raise ValueError(f"a name must be a string that is not empty; got {name!r}")
    if STEP_ID.fullmatch(name):
        return name
    text = re.sub("[^a-z0-9]", "_", WORD_START.sub("_", name).lower())
    text = f"_{text}" if text[0].isdigit() else text
    return text if name.isascii() and len(text) <= 64 else f"{text[:55]}_{digest(name)[:8]}"


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def name_of(key: str) -> str:
    return key.rpartition(".")[2].partition("@")[0]


def name_path(key: str) -> str:
    """`main.poll@1#7.get@2` becomes `main.poll.get`."""
    return INSTANCE.sub(r"\1", key)


def blocks_around(key: str) -> list[str]:
    return [key[:index] for index, character in enumerate(key) if character in ".#"]


def is_internal(key: str) -> bool:
    """True for a step that the SDK has added for itself. The instance of any other begins with a digit or `k`."""
    return key.rpartition("@")[2][:1] not in "0123456789k"


def with_earlier_instances(key: str) -> list[str]:
    """A block may have collected signals in a loop. The node ignores the report of a wait that has none."""
    name, _, instance = key.rpartition("@")
    return [f"{name}@{number}" for number in range(1, int(instance) + 1)] if instance.isdigit() else [key]
