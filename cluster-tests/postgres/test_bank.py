"""A short run of the long suite's transfers, with each fault once."""

from orbit_postgres.bank import Bank


def test_balances_stay_right_under_faults(sandbox):
    bank = Bank(sandbox, [sandbox.dev()], seed=1)
    figures = bank.run(300, rounds=1, restart_node=lambda node: node.start("dev").ready())
    assert figures["violations"] == {}, figures
    assert figures["statuses"]["COMPLETED"] > 0
    assert figures["effects"]["undone"] > 0
