"""Cases that the conformance kit does not cover."""

import pytest
from orbit_sdk import Failure
from orbit_sdk._gen import worker_pb2 as pb
from orbit_sdk._messages import Limits, result
from orbit_sdk._session import Session, Stream


@pytest.fixture
def session():
    session = Session(1, clock=lambda: 1)
    session.attach(Stream(Limits(message=1500, payload=1000)))
    return session


@pytest.fixture
def job(session):
    [job] = session.receive(pb.NodeMessage(tasks=[pb.Task(token="t")]))
    session.take_messages()
    return job


def test_a_task_beyond_the_slots_is_neither_run_nor_confirmed(session, job):
    assert session.receive(pb.NodeMessage(tasks=[pb.Task(token="extra")])) == []
    assert session.take_messages() == []


def test_repeated_cancels_interrupt_once(session, job):
    interrupts = []
    job.interrupt = lambda: interrupts.append(1)
    session.receive(pb.NodeMessage(cancel=["t", "t"]))
    assert interrupts == [1]


def test_heartbeats_are_throttled_and_the_newest_details_survive_a_reconnect(session, job):
    session.heartbeat(job, b"1")
    assert session.take_messages()
    session.heartbeat(job, b"2")
    session.heartbeat(job, None)
    assert not session.take_messages()
    session.attach(Stream())
    assert session.take_messages()[0].task_heartbeats[0].details == b"2"


def test_details_precede_a_failure_that_needs_its_own_message(session, job):
    session.heartbeat(job, b"1" * 900)
    session.finish(job, result("t", Failure("FAILED", details="x" * 900)))
    assert [(len(m.task_heartbeats), len(m.results)) for m in session.take_messages()] == [(1, 0), (0, 1)]


@pytest.mark.parametrize("details", ["x" * 1000, object()], ids=["large", "not JSON"])
def test_unusable_details_do_not_lose_the_failure(session, job, details):
    session.heartbeat(job, b"1" * 1001)
    session.finish(job, result("t", Failure("REFUSED", "\ud800", retryable=False, details=details)))
    [message] = session.take_messages()
    fail = message.results[0].fail
    assert (fail.error_code, fail.retryable, fail.details) == ("REFUSED", False, b"")
    assert not message.task_heartbeats[0].details


def test_an_unreadable_result_is_replaced_once(session, job):
    refusal = pb.NodeMessage(acks=[pb.Ack(token="t", error_code="INVALID_REQUEST")])
    session.finish(job, pb.Result(complete=pb.CompleteRequest(token="t")))
    session.take_messages()
    session.receive(refusal)
    assert session.take_messages()[0].results[0].fail.error_code == "INVALID_OUTPUT"
    session.receive(refusal)
    assert (session.tokens(), session.take_messages()) == ([], [])


def test_a_refused_commit_does_not_turn_a_success_into_a_failure(session, job):
    session.finish(job, pb.Result(complete=pb.CompleteRequest(token="t")))
    session.take_messages()
    session.receive(pb.NodeMessage(acks=[pb.Ack(token="t", error_code="PAYLOAD_TOO_LARGE")]))
    assert (session.tokens(), session.take_messages()) == ([], [])


def test_warnings_and_the_reason_for_resending_are_logged_once(session, job, caplog):
    session.finish(job, pb.Result(complete=pb.CompleteRequest(token="t")))
    refusal = pb.Ack(token="t", error_code="OVERLOADED", reason="no space")
    session.receive(pb.NodeMessage(warning="DISK_FULL", acks=[refusal, refusal]))
    assert [message.split(": ")[-1] for message in caplog.messages] == ["DISK_FULL", "no space"]
    assert session.tokens() == ["t"]


@pytest.mark.parametrize(
    ("size", "reason", "codes"),
    [
        (1, "too late", []),
        (1, "OUTPUT_CONTRACT_VIOLATION", ["OUTPUT_CONTRACT_VIOLATION"]),
        (1001, "", ["OUTPUT_TOO_LARGE"]),
    ],
)
def test_a_refused_output_is_a_warning(session, job, caplog, size, reason, codes):
    session.finish(job, pb.Result(complete=pb.CompleteRequest(token="t", output=b"1" * size)))
    session.receive(pb.NodeMessage(acks=[pb.Ack(token="t", accepted=not reason, reason=reason)]))
    assert [it.message.split(": ")[1] for it in caplog.records if it.levelname == "WARNING"] == codes
