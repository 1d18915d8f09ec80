"""A FastAPI service that starts workflows and runs their tasks. Usage: uvicorn service:app

ORBIT_GRPC names the node. On SIGTERM, uvicorn finishes open requests, and then the worker finishes its tasks.
"""

import asyncio
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from fastapi import FastAPI, HTTPException, Request
from orbit_sdk import Client, Context, ExecutionFailed, LogFilter, OrbitError, Worker
from pydantic import BaseModel, PositiveInt

WORKFLOW = """
name: report
version: 1.0.0
tasks: {reports.render: {version: 1.0.0}}
steps: [{id: render, task: reports.render, input: "${input}"}]
result: "${steps.render.output}"
"""

console = logging.StreamHandler()
console.addFilter(LogFilter())
logging.basicConfig(level="INFO", handlers=[console], format="%(levelname)s %(execution)s %(step)s %(message)s")
log = logging.getLogger("service")

address = os.environ.get("ORBIT_GRPC", "127.0.0.1:7401")
worker = Worker(address)


class Report(BaseModel):
    pages: PositiveInt


@worker.task("reports.render")
async def render(report: Report, ctx: Context) -> dict[str, int]:
    for page in range(ctx.last_details or 0, report.pages):
        log.info("rendering page %d", page + 1)
        await asyncio.sleep(0.1)
        ctx.heartbeat(page + 1)  # After a restart, the task continues here.
    return {"pages": report.pages}


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, Any]]:
    async with Client(address) as orbit:
        await orbit.deploy(WORKFLOW)
        async with worker.running(grace=20) as serving:
            yield {"orbit": orbit, "serving": serving}


app = FastAPI(lifespan=lifespan)


@app.put("/reports/{id}")
async def start(id: str, report: Report, request: Request) -> dict[str, bool]:
    try:
        execution = await request.state.orbit.start("report", report, id=id)
    except OrbitError as error:
        status = {"EXECUTION_EXISTS": 409, "INVALID_REQUEST": 400}.get(error.code, 502)
        raise HTTPException(status, str(error)) from error
    return {"created": execution.created}


@app.get("/reports/{id}")
async def result(id: str, request: Request) -> Any:
    try:
        async with asyncio.timeout(5):
            return await request.state.orbit.execution(id).result()
    except TimeoutError:
        raise HTTPException(504, "the report is not ready yet") from None
    except (OrbitError, ExecutionFailed) as error:
        raise HTTPException(404 if error.code == "NOT_FOUND" else 502, str(error)) from error


@app.get("/health")
async def health(request: Request) -> None:
    if request.state.serving.done():
        raise HTTPException(503, "the worker has stopped")
