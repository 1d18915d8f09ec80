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
