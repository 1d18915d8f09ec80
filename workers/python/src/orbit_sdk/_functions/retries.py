"""Retries a scope. The node retries only single steps of a function, so the attempts are steps inside the scope.

NAME@1.attempt@1    a scope with the body's steps, which are compensated if it fails
NAME@1.backoff@1    a sleep
NAME@1.attempt@2    …
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from .. import _failures
from .._errors import Failure
from . import blocks
from .loop import Scope
from .names import digest
from .replay import Replay
from .step import InvalidSignal, Request, Step, StepFailed

# The `excerpt` of a scope with this layout.
RETRIED = "retry"
DEFAULTS = {"max_attempts": 3, "initial_delay_ms": 1000, "multiplier": 2, "max_delay_ms": 60_000, "jitter": 0.1}
RANGES = {"max_attempts": (1, 10_000), "multiplier": (1, 1000), "jitter": (0, 1)}


class RetriedScope:
    """A recorded scope keeps its layout, so adding or removing `retry` needs no declaration."""

    def __init__(
        self,
        replay: Replay,
        request: Request,
        body: Callable[[], Awaitable[Any]],
        classes: Sequence[type[BaseException]],
    ) -> None:
        self._replay, self._request, self._body, self._classes = replay, request, body, tuple(classes)
        policy = request.spec.pop("retry", None)
        self._policy: dict[str, Any] = DEFAULTS | ({"max_attempts": 1} if policy is None else policy)
        for name, (low, high) in RANGES.items():
            if not low <= self._policy[name] <= high:
                raise ValueError(f"{name} is from {low} to {high}; got {self._policy[name]!r}")
        codes = [getattr(it, "code", None) for it in classes if issubclass(it, Failure)]
        self._final_codes = [*self._policy.get("non_retryable", ()), *codes]
        if policy is not None:
            request.spec["excerpt"] = RETRIED

    async def run(self, scope: Scope) -> None:
        has_attempts = (self._request.recorded or self._request.spec).get("excerpt") == RETRIED
        if not has_attempts:
            self._replay.watch(scope, self._body)
        await blocks.run_body(self._replay, partial(self._attempts, scope) if has_attempts else self._body, scope)

    async def _attempts(self, scope: Scope) -> Any:
        delay_ms, attempt = self._policy["initial_delay_ms"], 0
        while True:
            attempt += 1
            try:
                return await self._step(scope, "attempt", {"kind": "scope"}, partial(self._attempt, scope))
            except StepFailed as error:
                # Such an attempt had only waits, and the earlier ones are compensated.
                scope.only_waits = isinstance(error, InvalidSignal)
                is_excluded = scope.only_waits or error.code in self._final_codes
                is_last = is_excluded or attempt >= self._policy["max_attempts"]
                if is_last and not self._replay.journal.has(f"{scope.key}.backoff@{attempt}"):
                    raise
            delay_ms = min(delay_ms, self._policy["max_delay_ms"])
            spread = int(digest(f"{self._replay.task.idempotency_key} {scope.key} {attempt}"), 16) / 2**127 - 1
            ms = int(delay_ms * (1 + self._policy["jitter"] * spread))
            await self._step(scope, "backoff", {"kind": "sleep", "ms": ms})
            delay_ms *= self._policy["multiplier"]

    async def _attempt(self, outer: Scope, scope: Scope) -> None:
        async def body() -> Any:
            try:
                return await self._body()
            except Exception as error:
                # The result of the attempt would keep only the code, so the class ends the whole scope from here.
                if (failure := _failures.as_failure(error)) and self._is_excluded(failure):
                    self._replay.end(outer, blocks.fail_entry(outer, failure))
                raise

        self._replay.watch(scope, self._body)
        await blocks.run_body(self._replay, body, scope)

    def _is_excluded(self, failure: Failure) -> bool:
        return isinstance(failure, self._classes) or issubclass(vars(failure).get("_raised", Failure), self._classes)

    def _step(
        self, scope: Scope, name: str, spec: dict[str, Any], enter: Callable[[Scope], Awaitable[None]] | None = None
    ) -> Step[Any]:
        request = Request(scope, name, spec=spec | {"source": self._request.spec["source"]}, enter=enter)
        request.body = self._body if enter else None
        self._replay.journal.assign_key(request, scope)
        return Step(self._replay, request)
