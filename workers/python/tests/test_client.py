"""The client against a scripted node."""

from contextlib import asynccontextmanager

import grpc
import pytest
from orbit_sdk import Client, OrbitError
from orbit_sdk._gen import orbit_pb2 as pb


class Script(grpc.GenericRpcHandler):
    """Answers each request with the next response. A string is an error code."""

    def __init__(self, *responses):
        self.responses, self.requests = list(responses), []
        self.metadata = []

    def service(self, details):
        async def respond(request, context):
            self.requests.append((details.method, request))
            self.metadata.append(dict(details.invocation_metadata))
            if isinstance(response := self.responses.pop(0), str):
                await context.abort(grpc.StatusCode.UNKNOWN, "scripted", (("orbit-error-code", response),))
            return response.SerializeToString()

        return grpc.unary_unary_rpc_method_handler(respond)

    @asynccontextmanager
    async def client(self, **options):
        server = grpc.aio.server(handlers=[self])
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        try:
            async with Client(f"127.0.0.1:{port}", **options) as client:
                yield client
        finally:
            await server.stop(None)


async def test_retries_repeat_the_generated_ids():
    script = Script("OUTCOME_UNKNOWN", pb.StartExecutionResponse(), "NO_LEADER", pb.SignalExecutionResponse())
    async with script.client() as client:
        execution = await client.start("pay")
        await execution.signal("paid")
    start, second_start, signal, second_signal = (request for _, request in script.requests)
    assert (start, signal) == (second_start, second_signal)
    assert pb.StartExecutionRequest.FromString(start).execution_id == execution.id != ""
    assert pb.SignalExecutionRequest.FromString(signal).dedup_id


@pytest.mark.parametrize(("code", "retry_for"), [("FORBIDDEN", 30), ("NO_LEADER", 0)])
async def test_retries_end_at_a_permanent_error_or_the_time_limit(code, retry_for):
    async with Script(code).client(retry_for=retry_for) as client:
        with pytest.raises(OrbitError, match=f"{code}: scripted"):
            await client.start("pay")


async def test_result_keeps_waiting_and_fetches_an_omitted_output():
    states = [
        pb.ExecutionState(summary={"status": status, "run": 2}, state=b'{"omitted": ["output"]}')
        for status in ("RUNNING", "CONTINUED", "COMPLETED")
    ]
    script = Script(*states, pb.GetPayloadResponse(payload=b"[7]"))
    async with script.client() as client:
        assert await client.execution("e").result(list[int]) == [7]
    request = pb.GetPayloadRequest(execution_id="e", run=2).SerializeToString()
    assert script.requests[-1] == ("/orbit.api.v1.PayloadService/GetOutput", request)


async def test_an_omitted_output_on_an_older_node_names_the_http_route():
    state = pb.ExecutionState(summary={"status": "COMPLETED"}, state=b'{"omitted": ["output"]}')
    async with Script(state, "METHOD_NOT_ALLOWED").client() as client:
        with pytest.raises(OrbitError, match="GET /v1/executions/e/output"):
            await client.execution("e").result()
