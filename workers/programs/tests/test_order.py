"""The order of signals, judged from histories in the format of `orbit test`."""

import pytest
from builders import program, statement
from orbit_programs.generator import Case
from orbit_programs.properties import Kind, violations
from orbit_programs.simulated_host import read_report


class History:
    def __init__(self):
        self.lines = []
        self.at_ms = 0
        self.add("WorkflowCreated run=1")

    def add(self, *lines):
        """Returns the sequence number of the last line."""
        self.lines += [f"   0.{self.at_ms:03}s x {line}\n" for line in lines]
        return len(self.lines)

    def receive(self, signal):
        return self.add(f"SignalReceived {signal}")

    def take(self, wait, seq):
        """The payload of a signal is its sequence number."""
        self.add(f"StepAdded main.{wait}", f"SignalConsumed main.{wait} signal_seq={seq}")
        self.add(f"StepSucceeded main.{wait}  output={seq}")

    def give_back(self, wait, seq):
        self.add(f"SignalReturned main.{wait} signal_seq={seq}")

    def report(self, label, seen):
        self.add(f'StepSucceeded main.report@1  output={{"label":"{label}","seen":{seen}}}')

    def is_in_order(self, *body):
        found = violations(Case(0, program(*body)), read_report("".join(self.lines), {}))
        return all(it.kind is not Kind.SIGNAL_ORDER for it in found)


@pytest.mark.parametrize("form", ["select", "select_native"])
@pytest.mark.parametrize("winner", ["left", "right"])
def test_select_takes_the_oldest_signal(form, winner):
    history = History()
    seqs = {signal: history.receive(signal) for signal in ("right", "left")}
    for signal, seq in seqs.items():
        if signal == winner or form == "select_native":
            history.take(f"{signal}1@1", seq)
        if signal != winner and form == "select_native":
            history.give_back(f"{signal}1@1", seq)
    history.report("0/1", seqs[winner])
    assert history.is_in_order(statement(form, 1)) == (winner == "right")


def test_wait_passes_over_signals_of_other_names_only():
    for other, is_right in (("right", True), ("left", False)):
        history = History()
        history.receive(other)
        history.take("wait1@1", left := history.receive("left"))
        history.report("0/1", left)
        assert history.is_in_order(statement("wait", 1)) == is_right


@pytest.mark.parametrize("is_free", [False, True])
def test_select_passes_over_a_signal_only_while_other_code_holds_it(is_free):
    history = History()
    history.take("wait2@1", right := history.receive("right"))
    if is_free:
        history.give_back("wait2@1", right)
    history.take("left1@1", left := history.receive("left"))
    if not is_free:
        history.give_back("wait2@1", right)
    history.report("0/1", left)
    assert history.is_in_order(statement("select", 1)) != is_free


@pytest.mark.parametrize("count", [1, 2, 3])
def test_count_has_the_signals_before_the_result_whenever_that_is_released(count):
    history = History()
    history.add("StepAdded main.nap1@1")
    history.add("SignalReceived vote", "SignalReceived vote", "StepSucceeded main.nap1@1", "SignalReceived vote")
    history.add("ResultReleased main.nap1@1")
    history.report("0/1.nap", -count)
    assert history.is_in_order(statement("count", 1)) == (count == 2)


@pytest.mark.parametrize("count", [0, 1, 2])
def test_count_after_a_late_timer_has_only_the_signals_before_its_time(count):
    history = History()
    history.at_ms = 10
    history.add("StepAdded main.nap1@1")
    for history.at_ms in (50, 51):
        history.receive("vote")
    history.add("StepSucceeded main.nap1@1")
    history.report("0/1.nap", -count)
    assert history.is_in_order(statement("count", 1)) == (count == 1)


@pytest.mark.parametrize("count", [0, 1, 2, 3])
def test_deadline_divides_signals_by_their_time(count):
    history = History()
    history.at_ms = 10
    history.add("StepSucceeded main.now@1")
    for history.at_ms in (49, 50, 51):
        history.receive("bid")
    history.report("0/1", -count)
    assert history.is_in_order(statement("deadline", 1)) == (count in (1, 2))
