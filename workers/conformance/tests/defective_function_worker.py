"""Adds durable functions to the defective worker. Unlike the SDKs, it sends its updates with `UpdateFunction`."""

import asyncio
from typing import Any

import grpc
from defective_interpreter import Interpreter
from defective_worker import DEFECT, Failure, Worker
from orbit.worker.v1 import worker_pb2 as pb
from orbit.worker.v1.worker_pb2_grpc import WorkerServiceStub

# Each retryable code, and the defect that does not retry it. A lost call has no code.
RETRYABLE = {None: "drops-lost-update", "NO_LEADER": "", "OVERLOADED": "", "OUTCOME_UNKNOWN": "drops-undecided-update"}


class Activation:
    def __init__(self, worker: FunctionWorker, task: pb.Task, channel: grpc.aio.Channel) -> None:
        self.worker, self.task, self.stub, self.cursor = worker, task, WorkerServiceStub(channel), 0

    async def update(self, **fields: Any) -> pb.UpdateFunctionResponse:
        request = pb.UpdateFunctionRequest(token=self.task.token, cursor=self.cursor, **fields)
        while True:
            try:
                response = await self.stub.UpdateFunction(request)
            except grpc.aio.AioRpcError as error:
                if RETRYABLE.get(error.trailing_metadata().get("orbit-error-code"), DEFECT) == DEFECT:
                    raise Failure("FUNCTION_INVALID") from error
            else:
                self.cursor = response.cursor
                return response

    async def read_journal(self) -> list[pb.FunctionStep]:
        is_redelivery = self.task.redelivery and DEFECT != "ignores-redelivery"
        if self.task.step_id.endswith(".@1") and self.task.attempt == 1 and not is_redelivery:
            return []
        pages = [await self.update(journal_after="")]
        while pages[-1].HasField("journal_after") and DEFECT != "reads-one-page":
            pages.append(await self.update(journal_after=pages[-1].journal_after))
        return [step for page in pages for step in page.steps]

    async def run(self) -> None:
        replay = Interpreter(self.task, await self.read_journal())
        replay.advance()
        while not self.worker.stopping.is_set():
            if DEFECT == "overlaps-updates":
                await asyncio.gather(*(self.update(entries=[entry]) for entry in replay.entries))
            wait_ms = 0 if replay.entries and DEFECT == "spins-in-pause" else 20_000
            response = await self.update(entries=replay.entries, free_slots=1, only=replay.only(), wait_ms=wait_ms)
            del replay.entries[: None if DEFECT == "ignores-applied" else response.applied]
            if response.ended:
                self.report_outputs(replay.entries)
                return
            for task in response.tasks:
                output = replay.run_body(task.step_id)
                replay.emit(action="complete", token=task.token, payload=output)
            replay.received |= {step.step: step for step in response.steps}
            replay.advance()
        restarts = (replay.entries and DEFECT != "always-parks") or DEFECT == "never-parks"
        replay.emit(action="restart" if restarts else "park")
        await self.update(entries=replay.entries[-1:])

    def report_outputs(self, entries: list[pb.FunctionEntry]) -> None:
        for entry in entries:
            if entry.token and DEFECT != "drops-unapplied-output":
                self.worker.report(entry.token, complete=pb.CompleteRequest(token=entry.token, output=entry.payload))


class FunctionWorker(Worker):
    def hello(self) -> pb.RegisterRequest:
        hello = super().hello()
        hello.contracts.add(task_name="interpret()", contract_version="1.0.0")
        if DEFECT != "first-version":
            hello.contracts.add(task_name="interpret()", contract_version="1.1.0")
        return hello

    def report(self, token: str, **outcome: Any) -> None:
        self.results[token] = pb.Result(**outcome)
        self.send(results=[self.results[token]])

    async def run(self, task: pb.Task) -> None:
        if task.task_name != "interpret()":
            await super().run(task)
            return
        self.send(slots=int(DEFECT != "keeps-slot"))
        try:
            async with grpc.aio.insecure_channel(self.address) as channel:
                await Activation(self, task, channel).run()
        except Failure as failure:
            failure.request.token = task.token
            self.report(task.token, fail=failure.request)
        finally:
            del self.running[task.token]


if __name__ == "__main__":
    asyncio.run(FunctionWorker().main())
