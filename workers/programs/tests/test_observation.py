"""The reading of a history."""

from orbit_programs.simulated_host import read_report

START = ("WorkflowCreated run=1", "WorkflowStarted", "SignalReceived left")


def read(*lines):
    return read_report("".join(f"   0.000s x {line}\n" for line in lines), {})


def taken(step):
    return f"StepAdded {step}", f"SignalConsumed {step} signal_seq=3", f"StepSucceeded {step}  output=1000"


def test_returned_signal_is_buffered_until_another_wait_takes_it():
    returned = (
        *START,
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
        return read(*START, *lines, "StepCancelled main.block@1").stranded_signals

    assert stranded("one@1.right3@1", "two@1.step4@1") == [1000]
    assert stranded("one@1.listener2@1.report_note2@1") == [1000]
    assert stranded("one@1.step5@1") == []
    assert stranded("one@1.scope5@1", "one@1.scope5@1.step6@1") == []
    assert stranded("two@1.step4@1", "one@1.report3@1") == []


def test_step_follows_a_held_signal_only_after_its_release():
    wait = "main.block@1.wait1@1"
    events = [f"ResultReleased {wait}", "StepAdded main.block@1.step2@1"]
    assert read(*START, *taken(wait), *events, "StepCancelled main.block@1").open_items == [1000]
    seen = read(*START, *taken(wait), *reversed(events), "StepCancelled main.block@1")
    assert (seen.open_items, seen.kept_signals) == ([], [1000])


def test_flag_that_is_released_after_its_read_is_not_read():
    held = (*START, *taken("main.flag1@1"), "StepSucceeded main.flag_check1@1")
    assert read(*held).read_signals == [1000]
    assert read(*held, "ResultReleased main.flag1@1").read_signals == []


def test_listed_signal_is_doubled_if_its_wait_has_returned_it_in_that_run():
    def doubled(*lines):
        return read(*START, *taken("main.wait1@1"), *lines).doubled_signals

    listing = 'StepSucceeded main.unhandled_signal@g1  output="main.wait1@1"'
    returned = "SignalReturned main.wait1@1 signal_seq=3"
    assert doubled(returned, listing) == doubled(listing, returned, "WorkflowCreated run=2") == [1000]
    assert doubled(listing) == doubled(returned, *START, *taken("main.wait1@1"), listing) == []


def test_tally_has_counted_only_the_signals_that_arrived_in_its_period():
    end = "StepSucceeded main.tally_period1@1"
    returned = (
        *taken("main.tally1@1"),
        "ResultReleased main.tally_period1@1",
        "SignalReturned main.tally1@1 signal_seq=3",
    )
    begin = (START[0], "StepAdded main.tally_period1@1")
    assert read(*begin, START[2], end, *returned).redelivered_signals == [1000]
    assert read(*begin, end, START[2], *(it.replace("=3", "=4") for it in returned)).redelivered_signals == []
    late = "".join(f"   0.051s x {line}\n" for line in (START[2], end, *returned))
    assert read_report("".join(f"   0.000s x {line}\n" for line in begin) + late, {}).redelivered_signals == []
