"""Runs cases on a real node, with two builds of one worker.

    old build ─ kill ─ old build ─ all at their gates ─ kill ─ check ─ signals ─ new build ─ kill ─ both builds

After each kill, signals arrive and timers fire while no worker runs, so the next worker finds its code behind.
The bodies append their effects to a ledger file, so those are observed outside Orbit.
"""

import asyncio
import json
import re
from asyncio.subprocess import PIPE, Process
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from random import Random

from orbit_sdk import Client, OrbitError
from orbit_sdk.testing import DevNode

from . import edits, signals
from .generator import Case
from .history import Event
from .languages import Language
from .observation import Effect, Observation, has_stopped, read_history
from .program import Program

# After this time without any event, the remaining executions count as stuck.
SILENCE_SECONDS = 60
# Longer than the short timers of the programs.
OUTAGE_SECONDS = 0.15
# Each sleep brings a burst of counted signals, and each of those can bring a sleep.
MAX_COUNTED = 12
SLOTS = 32
# An old worker suspends a run that no new one accepts within seconds, so beside it the new one must never be full.
OVERLAP_SLOTS = 1000


def run(binary: str, language: Language, cases: Sequence[Case], folder: Path) -> list[Observation]:
    async def run_batch(address: str) -> list[Observation]:
        async with Client(address) as client:
            return await _Batch(client, address, language, cases, folder).run()

    with DevNode(binary=binary) as node:
        return asyncio.run(run_batch(node.address))


class _Execution:
    """Follows one execution, and sends it a signal for each wait that needs one."""

    def __init__(self, client: Client, name: str, case: Case, on_event: Callable[[], None]) -> None:
        self._client = client
        self.name = name
        self.case = case
        self._on_event = on_event
        self._random = Random(case.seed)
        self._waits: Counter[str] = Counter()
        self._sent: Counter[str] = Counter()
        self._signals = [it for it in signals.most_waits(case.program) if it != "go"]
        self._counted = [it for it in self._signals if it in signals.COUNTED]
        self._is_released = False
        self.events: list[Event] = []
        self.has_ended = False

    @property
    def is_half_way(self) -> bool:
        return self.has_ended or self._waits["go"] > 0

    async def start(self) -> None:
        await self._client.start(self.name, {"run": 0, "value": 1}, id=self.name)

    async def follow(self) -> None:
        await self.send_burst()
        # The burst may have let the first run continue as new already.
        async for update in self._client.execution(self.name).stream(run=1):
            if update.kind != "event":
                continue
            self.events.append(event := update.event)
            self.has_ended = self.has_ended or has_stopped(event)
            if event["type"] == "StepAdded" and event["spec"]["kind"] == "await":
                self._waits[event["spec"]["target"]] += 1
                await self._feed()
            if event["type"] == "StepAdded" and event["spec"]["kind"] in ("sleep", "sleep_until"):
                await self.send_burst([it for it in self._counted if self._sent[it] < MAX_COUNTED])
            self._on_event()

    async def release(self) -> None:
        self._is_released = True
        await self._feed()
        await self.send_burst()

    async def _feed(self) -> None:
        for signal in signals.AWAITED:
            while self._sent[signal] < self._waits[signal] and (signal != "go" or self._is_released):
                await self._send(signal)

    async def send_burst(self, names: Sequence[str] | None = None) -> None:
        """Sends up to two signals of each name, in any order. The default is all that the program waits for."""
        burst = [it for it in (self._signals if names is None else names) for _ in range(self._random.randint(0, 2))]
        self._random.shuffle(burst)
        for signal in burst:
            if not self.has_ended:
                await self._send(signal)

    async def _send(self, signal: str) -> None:
        self._sent[signal] += 1
        try:
            await self._client.execution(self.name).signal(signal, signals.payload(signal, self._sent[signal]))
        except OrbitError as error:
            if error.code != "EXECUTION_FINISHED":
                raise


class _Batch:
    def __init__(self, client: Client, address: str, language: Language, cases: Sequence[Case], folder: Path) -> None:
        self._address = address
        self._language = language
        self._folder = folder
        self._random = Random(cases[0].seed)
        self._progress = asyncio.Event()
        self._executions = [_Execution(client, f"p{n}", case, self._progress.set) for n, case in enumerate(cases)]
        self._deploy_errors: dict[str, str] = {}
        self._ledger = folder / "ledger"
        self._ledger.touch()

    async def run(self) -> list[Observation]:
        async with asyncio.TaskGroup() as group:
            predicted = await self._run_builds(group)
        effects = read_ledger(self._ledger.read_text())
        observations = [read_history(it.events) for it in self._executions]
        for it, seen in zip(self._executions, observations, strict=True):
            seen.effects = effects[it.name]
            seen.is_predicted = it.name in predicted
            seen.deploy_error = self._deploy_errors.get(it.name, "")
        return observations

    async def _run_builds(self, group: asyncio.TaskGroup) -> set[str]:
        executions = self._executions
        # An old worker could add steps after the check, so it only keeps serving what no edit may suspend.
        overlapping = [it for it in executions if it.case.edit and it.case.edit.change in edits.HARMLESS]
        old = self._build("old", {it.name: it.case.program for it in executions})
        new = self._build("new", {it.name: it.case.edited for it in executions})
        lagging = self._build("lagging", {it.name: it.case.program for it in overlapping})
        async with self._workers(old, deploys=True):
            await asyncio.gather(*(it.start() for it in executions))
            followers = [group.create_task(it.follow()) for it in executions]
            await self._wait_for_kill(lambda it: it.is_half_way)
        await self._fall_behind()
        async with self._workers(old):
            await self._wait_until(lambda: all(it.is_half_way for it in executions))
        predicted = await self._check(new)
        await asyncio.gather(*(it.release() for it in executions if it not in overlapping))
        async with self._workers(new, deploys=True):
            await self._wait_for_kill(lambda it: it.has_ended or it in overlapping)
        await self._fall_behind()
        async with self._workers(new, lagging, slots=OVERLAP_SLOTS):
            await asyncio.gather(*(it.release() for it in overlapping))
            await self._wait_until(lambda: all(it.has_ended for it in executions))
        for follower in followers:
            follower.cancel()
        return predicted

    async def _fall_behind(self) -> None:
        """Sends signals before and after the open timers fire. No worker may run."""
        await asyncio.gather(*(it.send_burst() for it in self._executions))
        await asyncio.sleep(OUTAGE_SECONDS)
        await asyncio.gather(*(it.send_burst() for it in self._executions))

    def _build(self, name: str, programs: Mapping[str, Program]) -> Path:
        return self._language.write_build(self._folder / name, programs)

    @asynccontextmanager
    async def _workers(self, *modules: Path, deploys: bool = False, slots: int = SLOTS) -> AsyncIterator[None]:
        """Has a worker for each module connect at the same time, and kills them at the end."""
        async with AsyncExitStack() as stack:
            spawn = partial(self._spawn, stack, deploys=deploys, slots=slots)
            processes = [await spawn(f"worker{n}", it) for n, it in enumerate(modules)]
            for process in processes:
                assert process.stdin
                process.stdin.write(b"\n")
            yield
            if any(process.returncode is not None for process in processes):
                raise self._exit_error()

    async def _spawn(self, stack: AsyncExitStack, id: str, module: Path, *, deploys: bool, slots: int) -> Process:
        environment = self._language.environment() | {
            "PROGRAMS_ADDRESS": self._address,
            "PROGRAMS_DEPLOY": "1" if deploys else "",
            "PROGRAMS_LEDGER": str(self._ledger),
            "PROGRAMS_SLOTS": str(slots),
            "PROGRAMS_WORKER": id,
            # The file has the tasks of a killed worker redelivered at once.
            "PROGRAMS_SESSION": str(self._folder / id),
        }
        with (self._folder / "log").open("ab") as log:
            command = self._language.worker_command(module)
            process = await asyncio.create_subprocess_exec(
                *command, env=environment, stdin=PIPE, stdout=PIPE, stderr=log
            )
        stack.push_async_callback(_kill, process)
        assert process.stdout
        if not (line := await process.stdout.readline()):
            raise self._exit_error()
        self._deploy_errors |= json.loads(line)
        return process

    def _exit_error(self) -> RuntimeError:
        return RuntimeError(f"a worker has exited:\n{(self._folder / 'log').read_text()[-4000:]}")

    async def _check(self, module: Path) -> set[str]:
        """The executions that `orbit-functions check` does not pass."""
        command = self._language.tool_command("check", module, self._address)
        process = await asyncio.create_subprocess_exec(
            *command, env=self._language.environment(), stdout=PIPE, stderr=PIPE
        )
        output, errors = await process.communicate()
        if process.returncode not in (0, 1):
            raise RuntimeError(f"orbit-functions check has failed:\n{errors.decode()[-4000:]}")
        return set(re.findall(r"^(p\d+): ", output.decode(), re.MULTILINE))

    async def _wait_for_kill(self, is_done: Callable[[_Execution], bool]) -> None:
        """Waits for a random number of further events, so that the kill finds the executions in any state."""
        executions = self._executions
        goal = sum(len(it.events) + self._random.randint(5, 20) for it in executions if not it.has_ended)
        goal += sum(len(it.events) for it in executions if it.has_ended)
        await self._wait_until(
            lambda: sum(len(it.events) for it in executions) >= goal or all(map(is_done, executions))
        )

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        with suppress(TimeoutError):
            while not condition():
                self._progress.clear()
                await asyncio.wait_for(self._progress.wait(), SILENCE_SECONDS)


async def _kill(process: Process) -> None:
    with suppress(ProcessLookupError):
        process.kill()
    await process.wait()


def read_ledger(text: str) -> defaultdict[str, list[Effect]]:
    """The effects of each execution. It omits the refund of a step that a kill has kept from its effect."""
    records = [json.loads(line) for line in text.splitlines()]
    labels = {it["key"]: it["label"] for it in records if "label" in it}
    effects: defaultdict[str, list[Effect]] = defaultdict(list)
    for it in records:
        if "label" in it:
            effects[it["execution"]].append(Effect(it["key"], it["label"], it["value"], it["order"]))
        elif it["refunds"] in labels:
            effects[it["execution"]].append(Effect(it["key"], labels[it["refunds"]], is_refund=True))
    return effects
