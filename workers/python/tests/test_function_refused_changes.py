"""Declared changes that cannot apply to a run, and what its operator is told."""

import pytest
from function_support import ONCE, REFUND, event
from orbit_sdk import ExecutionFailed, Failure, Signal

GO = Signal("go")


def decline(_):
    raise Failure("DECLINED", retryable=False)


async def test_open_step_gets_no_input_that_its_compensation_lacks(app):
    async def old(_, ctx):
        await ctx.step("charge", decline, 100, compensate=REFUND, on_failure="suspend")

    async def new(_, ctx):
        await ctx.step("charge", app.bank.charge, 55, compensate=REFUND, was="charge")

    await app.suspension(old)
    async with app.serve(new):
        await app.execution.redrive()
        stopped = await event(app.execution, "StepSuspended", after_suspension=True)
    assert "its compensation would get the recorded input 100" in stopped["error"]["message"]
    assert app.bank.calls == []


async def test_failed_late_step_is_named_and_its_function_can_be_failed(app):
    def release(has_fee):
        async def code(_, ctx):
            await ctx.step("charge", app.bank.charge, 100, compensate=REFUND)
            if has_fee:
                await ctx.step("fee", decline, 1, late="run", retry=ONCE)
            await ctx.wait_for_signal("wait", GO)

        return code

    execution = await app.run_until("main.wait@1", release(False), GO)
    async with app.serve(release(True), GO):
        await execution.signal("go")
        stopped = await event(execution, "StepSuspended")
        assert "the late step main.fee@1 has failed with DECLINED" in stopped["error"]["message"]
        await execution.redrive(action="fail")
        with pytest.raises(ExecutionFailed):
            await execution.result()
    assert (app.bank.calls, app.bank.charges) == ([100], [])
