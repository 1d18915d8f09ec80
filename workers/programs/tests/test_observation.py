"""The reading of a history."""

from orbit_programs.simulated_host import read_report


def read(*lines):
    return read_report("".join(f"   0.000s x {line}\n" for line in lines), {})


def taken(step):
    return f"SignalConsumed {step} signal_seq=3", f"StepSucceeded {step}  output=1000"


def test_returned_signal_is_buffered_until_another_wait_takes_it():
    returned = (
        "WorkflowCreated run=1",
        "WorkflowStarted",
        "SignalReceived left",
        *taken("main.wait1@1"),
        "SignalReturned main.wait1@1 signal_seq=3",
        "StepFailed main.wait1@1 STEP_CANCELLED handled=true",
        "StepSkipped main.step99@1",
    )
    seen = read(*returned)
    assert (seen.accepted_signals, seen.buffered_signals, seen.consumed_signals) == (1, 1, [])
    seen = read(*returned, *taken("main.wait3@1"))
    assert (seen.accepted_signals, seen.buffered_signals, seen.consumed_signals) == (1, 0, [(3, 1000)])


def test_signal_is_stranded_only_if_another_scope_has_acted_and_its_own_has_not():
    def stranded(*added):
        lines = (*taken("main.block@1.one@1.left3@1"), *(f"StepAdded main.block@1.{it}" for it in added))
        return read("WorkflowCreated run=1", *lines, "StepCancelled main.block@1").stranded_signals

    assert stranded("one@1.right3@1", "two@1.step4@1") == [1000]
    assert stranded("one@1.listener2@1.report_note2@1") == [1000]
    assert stranded("one@1.step5@1") == []
    assert stranded("one@1.scope5@1", "one@1.scope5@1.step6@1") == []
    assert stranded("two@1.step4@1", "one@1.report3@1") == []
