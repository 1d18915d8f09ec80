"""A worker with older code passes a run on."""

import time

from function_support import event
from orbit_sdk import Signal
from orbit_sdk._functions.activation import Activation

GO = Signal("go")


async def test_worker_pauses_before_it_passes_a_run_on(app, monkeypatch):
    async def new(_, ctx):
        await ctx.now()
        await ctx.wait_for_signal("go", GO)

    async def old(_, ctx):
        await ctx.wait_for_signal("go", GO)

    def fail(self, failure):
        times.append(time.monotonic())
        fail_now(self, failure)

    times = []
    fail_now = Activation._fail
    monkeypatch.setattr("orbit_sdk._functions.runner.build_id", lambda *_: "new")
    execution = await app.run_until("main.go@1", new, GO)
    monkeypatch.setattr("orbit_sdk._functions.runner.build_id", lambda *_: "old")
    monkeypatch.setattr(Activation, "_fail", fail)
    await execution.signal("go")
    async with app.serve(old, GO):
        await event(execution, "StepAttemptFailed")
    assert times[3] - times[0] >= 0.6
