"""A finished block without steps that has changed an outer variable."""

from function_support import event


async def test_block_without_steps_asks_for_the_full_journal(app, either):
    async def code(_, ctx):
        async def add():
            amounts.append(7)

        amounts = []
        await ctx.scope("add", add)
        await ctx.sleep("pause", 0.05)
        return amounts

    assert await app.run(code, worker=either) == [7]
    assert "build_id" not in (await event(app.execution, "StepAdded", "main.add@1"))["spec"]
