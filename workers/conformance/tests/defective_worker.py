"""A worker for the kit's own tests: correct without an argument, or with the one defect that the argument names."""

import asyncio
import itertools
import json
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc
from orbit.worker.v1 import worker_pb2 as pb
from orbit.worker.v1.worker_pb2_grpc import WorkerServiceStub

DEFECT = sys.argv[1] if len(sys.argv) > 1 else None
SESSION_FILE = Path(os.environ["ORBIT_SESSION_FILE"])
TASKS = ["echo", "fail", "sleep", "block", "beat", "big"]


class Failure(Exception):
    def __init__(
        self, code: str, message: str = "", retryable: bool = True, unknown: bool = False, details: Any = None
    ) -> None:
        self.request = pb.FailRequest(error_code=code, error_message=message, retryable=retryable, unknown=unknown)
        if DEFECT != "drops-failure-details":
            self.request.details = json.dumps(details).encode()


def later(seconds: float, action: Callable[[], object]) -> None:
    asyncio.get_running_loop().call_later(seconds, action)


def log(path: str, line: str) -> None:
    with open(path, "a") as file:
        print(line, file=file)


async def wait(name: str, request: dict[str, Any]) -> str:
    log(request["log"], "started")
    while not os.path.exists(request["until"]):
        try:
            await asyncio.sleep(0.02)
        except asyncio.CancelledError:
            if name == "sleep" or DEFECT == "abandons-cancelled-handler":
                log(request["log"], "cancelled")
                raise
    return "slept" if name == "sleep" else "blocked"


def fail(mode: str, retry_after_ms: int = 0, **fields: Any) -> float:
    if mode == "invalid_output":
        return float("nan")
    if mode != "failure":
        raise RuntimeError(fields["message"])
    failure = Failure(**fields)
    failure.request.retry_after_ms = retry_after_ms // (1000 if DEFECT == "delay-in-seconds" else 1)
    raise failure


class Worker:
    def __init__(self) -> None:
        resume = SESSION_FILE.exists() and DEFECT != "ignores-session-file"
        self.session = SESSION_FILE.read_text() if resume else None
        self.running: dict[str, asyncio.Task[None]] = {}
        self.results: dict[str, pb.Result] = {}
        self.outbox: asyncio.Queue[pb.WorkerMessage] = asyncio.Queue()
        self.stopping = asyncio.Event()
        self.payload_limit = 2 << 20
        self.blocked = False

    def send(self, **fields: Any) -> None:
        if self.stopping.is_set() and DEFECT != "offers-slots-when-stopping":
            fields.pop("slots", None)
        self.outbox.put_nowait(pb.WorkerMessage(**fields))

    async def main(self) -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, self.stopping.set)
        self.connection = asyncio.create_task(self.connect_forever())
        await self.stopping.wait()
        deadline = time.monotonic() + int(os.environ["ORBIT_GRACE_MS"]) / 1000
        while self.running or (self.results and DEFECT != "exits-before-ack"):
            if time.monotonic() > deadline and DEFECT != "ignores-grace":
                break
            await asyncio.sleep(0.02)
        try:
            if DEFECT != "never-unregisters":
                stub = WorkerServiceStub(grpc.aio.insecure_channel(self.address))
                await stub.Unregister(pb.UnregisterRequest(worker_session_id=self.session))
        finally:
            os._exit(0)

    async def connect_forever(self) -> None:
        pause = 0.1
        # The port differs between the two processes whose jitter the kit compares.
        jitter = random.Random(os.environ["ORBIT_ADDRESSES"])
        for address in itertools.cycle(os.environ["ORBIT_ADDRESSES"].split(",")):
            self.address = address
            try:
                async with grpc.aio.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
                    await self.serve(WorkerServiceStub(channel).Work)
            except TimeoutError:
                pass
            except grpc.aio.AioRpcError as error:
                self.on_error(error)
            await asyncio.sleep(pause * jitter.uniform(0.5, 1))
            pause = 0 if DEFECT == "no-backoff" else min(2 * pause, 4)

    def on_error(self, error: grpc.aio.AioRpcError) -> None:
        code = error.trailing_metadata().get("orbit-error-code")
        denied = error.code() == grpc.StatusCode.PERMISSION_DENIED
        if code == "FORBIDDEN" or DEFECT == "gives-up" or (denied and DEFECT == "trusts-proxy"):
            print(f"giving up: {error.details()}", file=sys.stderr, flush=True)
            os._exit(0 if DEFECT == "exits-with-zero" else 1)
        if (code == "UNKNOWN_SESSION" and DEFECT != "keeps-expired-session") or DEFECT == "forgets-session":
            self.session = None

    def hello(self) -> pb.RegisterRequest:
        return pb.RegisterRequest(
            worker_id=os.environ["ORBIT_WORKER_ID"],
            runtime="python",
            contracts=[
                pb.TaskContract(task_name=name, contract_version="1.0.0")
                for name in (TASKS[:-1] if DEFECT == "missing-contract" else TASKS)
            ],
            tokens=[] if DEFECT == "hello-without-tokens" else [*self.running, *self.results],
            worker_session_id=self.session,
        )

    async def serve(self, work: grpc.aio.StreamStreamMultiCallable) -> None:
        stream = work()
        try:
            await stream.write(pb.WorkerMessage(hello=self.hello()))
        except asyncio.InvalidStateError:
            pass  # The read raises the status.
        if (first := await stream.read()) is grpc.aio.EOF:
            return
        limit = (await stream.initial_metadata()).get("orbit-max-payload-bytes")
        if limit and DEFECT != "ignores-payload-limit":
            self.payload_limit = int(limit)
        watch = (limit and DEFECT != "ignores-silence") or DEFECT == "leaves-old-node"
        silence = first.welcome.session_timeout_ms / 2000 if watch else None
        self.on_welcome(first.welcome)
        helpers = asyncio.gather(self.write(stream), self.beat(first.welcome), return_exceptions=True)
        try:
            while (message := await asyncio.wait_for(stream.read(), silence)) is not grpc.aio.EOF:
                self.on_message(message)
                if message.drain and DEFECT != "ignores-drain":
                    return
        finally:
            helpers.cancel()

    def on_welcome(self, welcome: pb.RegisterResponse) -> None:
        self.session = welcome.worker_session_id
        SESSION_FILE.write_text(self.session)
        self.outbox = asyncio.Queue()
        self.send(slots=int(os.environ["ORBIT_SLOTS"]) - (0 if DEFECT == "offers-all-slots" else len(self.running)))
        if DEFECT == "one-large-message":
            self.send(results=self.results.values())
            return
        for result in self.results.values():
            if DEFECT == "encodes-again":
                result.complete.output += b" "
            self.send(results=[result])

    async def write(self, stream: grpc.aio.StreamStreamCall) -> None:
        while True:
            await stream.write(await self.outbox.get())

    async def beat(self, welcome: pb.RegisterResponse) -> None:
        while True:
            await asyncio.sleep(welcome.heartbeat_interval_ms / 1000)
            if self.blocked and DEFECT == "no-heartbeat-while-blocked":
                continue
            finished = [] if DEFECT == "lists-only-running" else self.results
            self.send(heartbeat=pb.Tokens(tokens=[*self.running, *finished]))

    def on_message(self, message: pb.NodeMessage) -> None:
        for task in message.tasks:
            self.on_task(task)
        for token in self.running.keys() & message.cancel:
            later(1.1 if DEFECT == "late-cancel" else 0, self.running[token].cancel)
        for ack in message.acks:
            self.on_ack(ack)

    def on_ack(self, ack: pb.Ack) -> None:
        if ack.error_code and not (ack.error_code == "OUTCOME_UNKNOWN" and DEFECT == "drops-undecided-result"):
            later(0.1, lambda: self.send(results=[self.results[ack.token]]))
        elif ack.accepted or DEFECT != "keeps-rejected-token":
            self.results.pop(ack.token, None)

    def on_task(self, task: pb.Task) -> None:
        later(2.1 if DEFECT == "late-receipt" else 0, lambda: self.send(receipts=[task.token]))
        if task.token in self.running or (task.token in self.results and DEFECT != "runs-duplicate"):
            self.send(slots=1)
            return
        self.running[task.token] = asyncio.create_task(self.run(task))
        if task.timeout_ms:
            seconds = task.deadline_ms / 1000 - time.time() if DEFECT == "uses-wall-clock" else task.timeout_ms / 1000
            later(seconds, self.running[task.token].cancel)

    async def run(self, task: pb.Task) -> None:
        try:
            result = pb.Result(complete=pb.CompleteRequest(output=self.encode(await self.handle(task))))
        except asyncio.CancelledError:
            result = pb.Result(fail=Failure("STOPPED", unknown=True).request)
        except Failure as failure:
            result = pb.Result(fail=failure.request)
        except RuntimeError as error:
            result = pb.Result(fail=Failure("UNHANDLED_ERROR", str(error), unknown=DEFECT != "known-outcome").request)
        getattr(result, result.WhichOneof("result")).token = task.token
        del self.running[task.token]
        self.results[task.token] = result
        self.send(slots=1, results=[result])

    def encode(self, value: Any) -> bytes:
        try:
            output = json.dumps(value, allow_nan=DEFECT == "sends-nan").encode()
        except ValueError as error:
            raise Failure("INVALID_OUTPUT", str(error), retryable=False, unknown=True) from error
        if len(output) > self.payload_limit:
            raise Failure("OUTPUT_TOO_LARGE", retryable=False, unknown=True)
        return output

    async def handle(self, task: pb.Task) -> Any:
        if task.task_name not in TASKS or (task.contract_version != "1.0.0" and DEFECT != "ignores-version"):
            raise Failure("NO_HANDLER")
        request = json.loads(task.input, parse_int=lambda text: int(float(text) if DEFECT == "rounds" else text))
        match task.task_name:
            case "fail":
                return fail(**request)
            case "sleep" | "block":
                self.blocked = task.task_name == "block"
                return await wait(task.task_name, request)
            case "beat":
                for n in range(1, (1 if DEFECT == "throttles-details" else request["count"]) + 1):
                    self.send(task_heartbeats=[pb.TaskHeartbeatRequest(token=task.token, details=b'{"n":%d}' % n)])
                if request.get("fail"):
                    raise Failure("BEAT_FAILED")
                return json.loads(task.last_heartbeat_details or "null")
            case "big":
                if not isinstance(request["bytes"], int):
                    field = "input" if DEFECT == "unnamed-field" else "bytes"
                    raise Failure("INVALID_INPUT", f"{field}: expected an integer", retryable=False)
                return "x" * request["bytes"]
        return request


if __name__ == "__main__":
    asyncio.run(Worker().main())
