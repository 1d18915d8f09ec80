from orbit_sdk import Failure, FunctionContext, Signal, Worker

worker = Worker("127.0.0.1:7401")
reviewed = Signal("reviewed", bool)


@worker.task("deposits.hold")
async def hold(booking: str) -> None: ...


@worker.task("deposits.release")
async def release(step: dict[str, object]) -> None: ...


@worker.task("cars.reserve")
async def reserve(booking: str) -> str:
    return "car-7"


@worker.task("cars.unreserve")
async def unreserve(step: dict[str, object]) -> None: ...


@worker.function("rental", uses=[hold, release, reserve, unreserve, reviewed], stable_keys=True)
async def rental(booking: str, ctx: FunctionContext) -> str:
    await ctx.call("hold", hold, booking, timeout="30s", compensate=release)
    if not await ctx.wait_for_signal("review", reviewed, timeout="3d"):
        raise Failure("REJECTED")
    return await ctx.call("reserve", reserve, booking, timeout="30s", compensate=unreserve)


if __name__ == "__main__":
    worker.run()
