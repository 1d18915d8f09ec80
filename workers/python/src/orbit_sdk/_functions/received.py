"""A signal whose sender can wait for a reply."""

from collections.abc import Callable
from typing import Unpack

from .options import NameOptions
from .step import Step


class ReceivedSignal[T, R]:
    """The result of `ctx.receive_signal`. It is not JSON, so it cannot leave the scope of its wait."""

    def __init__(self, payload: T, add_reply: Callable[[R, NameOptions], Step[None]]) -> None:
        self.payload, self._add_reply = payload, add_reply

    def reply(self, value: R, **options: Unpack[NameOptions]) -> Step[None]:
        """Gives the sender this value, in a step named after the wait: `NAME_reply`."""
        return self._add_reply(value, options)
