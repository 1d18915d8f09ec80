"""A cluster, a workload, and a minimal protocol client that can misbehave on purpose."""

import asyncio
import shutil
from typing import Any

import grpc
from orbit_nodes.measured import Node, Run, require, until
from orbit_nodes.process import free_ports, kill
from orbit_sdk._gen import worker_pb2 as pb

SERVICE = "/orbit.worker.v1.WorkerService"
WORKFLOW = """
name: fan
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}, text: {type: string, default: ""}}}
tasks: {echo: {version: 1.0.0}}
steps:
  - {id: all, for: {each: range(input.n), concurrency: 100}, task: echo, input: "${input.text}", timeout: 1h}
"""


def cluster(run: Run, size: int, *options: str) -> list[Node]:
    ports = free_ports(4 * size)
    seeds = "--cluster-seeds=" + ",".join(f"127.0.0.1:{port}" for port in ports[3::4])
    nodes = [Node(run, f"node-{n}", ports[4 * n : 4 * n + 4], seeds, *options) for n in range(size)]
    nodes[0].command("init")
    until("all nodes", lambda: all(node.ready() for node in nodes))
    until("rebalancing", lambda: not nodes[0].call("cluster/plan")["moves"])
    nodes[0].call("workflows", WORKFLOW)
    return nodes


def discard(node: Node) -> None:
    kill(node.process)
    shutil.rmtree(node.run.home / node.name)


def enqueue(node: Node, tasks: int, text: str = "") -> list[str]:
    """Queues that many tasks, and returns the ids of their executions."""
    inputs = [{"n": min(100, left), "text": text} for left in range(tasks, 0, -100)]
    return [node.call("executions", {"workflow": "fan", "input": value})["execution_id"] for value in inputs]


def dial(node: Node) -> grpc.aio.Channel:
    """A separate TCP connection. Its flow-control window does not grow, so unread data stays on the node."""
    return grpc.aio.insecure_channel(node.grpc, [("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)])


class RawWorker:
    """One session. It reads and writes only when told to, and sends no heartbeats by itself."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.session: str | None = None
        self.tokens: list[str] = []

    async def connect(self, channel: grpc.aio.Channel, slots: int) -> None:
        contracts = [pb.TaskContract(task_name="echo", contract_version="1.0.0")]
        hello = pb.RegisterRequest(
            worker_id=self.name, runtime="raw", contracts=contracts, tokens=self.tokens, worker_session_id=self.session
        )
        self.channel = channel
        work = channel.stream_stream(f"{SERVICE}/Work", pb.WorkerMessage.SerializeToString, pb.NodeMessage.FromString)
        self.call = work()
        await self.send(hello=hello, slots=slots)
        self.session = (await self.read()).welcome.worker_session_id

    async def send(self, **fields: Any) -> None:
        await self.call.write(pb.WorkerMessage(**fields))

    async def read(self) -> pb.NodeMessage:
        message = await self.call.read()
        if not isinstance(message, pb.NodeMessage) or message.drain:
            raise ConnectionError("the node ended the stream")
        return message

    async def take_task(self) -> None:
        while not self.tokens:
            self.tokens = [task.token for task in (await self.read()).tasks]
        await self.send(receipts=self.tokens)

    async def complete(self) -> None:
        """Completes the held task and awaits the ack."""
        while self.tokens:
            await self.send(results=[pb.Result(complete=pb.CompleteRequest(token=self.tokens[0]))])
            while not (acks := (await self.read()).acks):
                pass
            if acks[0].error_code in ("NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN"):
                await asyncio.sleep(0.3)
            else:
                require(acks[0].accepted, f"a result of {self.name} was refused: {acks[0].reason}")
                self.tokens = []

    async def unregister(self) -> None:
        call: Any = self.channel.unary_unary(f"{SERVICE}/Unregister")
        await call(pb.UnregisterRequest(worker_session_id=self.session).SerializeToString())


STREAM_ERRORS = (grpc.RpcError, ConnectionError, asyncio.InvalidStateError)
