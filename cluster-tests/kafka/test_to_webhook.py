"""`orbit-relay to-webhook`: signatures, order, retries and refusals."""

import json

from orbit_kafka.intake import Webhook
from orbit_kafka.output import Output, statuses
from orbit_nodes.sandbox import until

BOTH = ["RUNNING", "COMPLETED"]


def dead_letters(sandbox):
    return [json.loads(line) for line in (sandbox.directory / "dead").read_text().splitlines()]


def test_requests_are_signed_with_the_current_secret(sandbox, workflow, receiver):
    receiver.secret = "whsec_cm90YXRlZA=="
    flags = [f"--workflow={workflow.name}", "--dead-letter-file=dead"]
    relay = Output(sandbox, workflow.node, receiver.url, *flags).ready()
    workflow.start(1)
    relay.await_count(1, "retried")
    sandbox.write("secret", receiver.secret)
    relay.await_count(1)

    (event,) = receiver.accepted
    assert [event["data"]] == workflow.changes()
    assert receiver.headers["webhook-id"] == event["id"]
    assert receiver.headers["content-type"] == "application/cloudevents+json"
    assert dead_letters(sandbox) == []


def test_a_failure_is_retried_before_the_next_change_of_its_execution(sandbox, workflow, receiver):
    failures = {workflow.complete(status): status for status in (302, 400, 401, 404, 409, 410, 429, 500, 503)}
    executions = list(failures)
    receiver.answer = lambda event: failures.pop(event["subject"], 200)
    flags = [f"--workflow={workflow.name}", "--start=oldest", "--dead-letter-file=dead"]
    relay = Output(sandbox, workflow.node, receiver.url, *flags)
    relay.await_count(18)

    assert relay.changes() == {"retried": 9, "sent": 18}
    assert statuses(receiver.attempts) == {execution: ["RUNNING", *BOTH] for execution in executions}
    assert len({event["id"] for event in receiver.attempts}) == 18


def test_a_refused_change_holds_the_cursor_until_it_is_accepted(sandbox, workflow, receiver):
    bad, good = workflow.complete("bad"), workflow.complete("good")
    receiver.answer = lambda event: 422 if event["subject"] == bad else 200
    relay = Output(sandbox, workflow.node, receiver.url, f"--workflow={workflow.name}", "--start=oldest")
    relay.await_count(2, "refused")
    relay.await_count(2)
    assert statuses(receiver.accepted) == {good: BOTH}
    assert f"execution_id={bad} code=HTTP_422" in relay.log()
    assert relay.metrics()["pending_changes"] == 2
    assert relay.metrics()["oldest_pending_age_seconds"] > 0
    relay.stop()

    receiver.answer = lambda event: 200
    relay.start()
    until("the refused changes", lambda: statuses(receiver.accepted).get(bad) == BOTH)


def test_a_dead_letter_is_written_before_its_execution_continues(sandbox, workflow, receiver):
    receiver.answer = lambda event: 422 if event["data"]["status"] == "RUNNING" else 200
    file = sandbox.write("dead", '{"cut short')
    relay = Output(sandbox, workflow.node, receiver.url, f"--workflow={workflow.name}", "--dead-letter-file=dead")
    assert file.read_text() == '{"cut short\n'
    relay.ready()
    file.unlink()
    file.mkdir()
    execution = workflow.complete(1)
    relay.await_log("code=DEAD_LETTER_FAILED")
    assert receiver.accepted == []

    file.rmdir()
    relay.await_count(1)
    assert dead_letters(sandbox) == [
        {"code": "HTTP_422", "message": "Unprocessable Entity", "event": receiver.attempts[0]}
    ]
    assert statuses(receiver.accepted) == {execution: ["COMPLETED"]}


def test_a_workflow_reacts_once_to_each_change_of_the_others(sandbox, name, workflow):
    reaction = Webhook(workflow.node, f"{name}-reaction").create()
    flags = [f"--workflow={name}*", f"--exclude-workflow={reaction.name}", "--start=oldest"]
    workflow.complete(1)
    # The second relay repeats everything, after the reactions have made changes of their own.
    for index in range(2):
        relay = Output(sandbox, workflow.node, reaction.url, *flags, index=index).ready()
        relay.await_count(2)
        relay.stop()
    assert sorted((event["data"] for event in reaction.inputs()), key=lambda it: it["seq"]) == workflow.changes()


def test_only_orbits_refusal_of_the_change_itself_makes_a_dead_letter(sandbox, name, workflow):
    reaction = Webhook(workflow.node, f"{name}-reaction")
    relay = Output(sandbox, workflow.node, reaction.url, f"--workflow={name}", "--dead-letter-file=dead").ready()
    workflow.complete(1)
    relay.await_log("code=WEBHOOK_NOT_FOUND")
    # Both changes ask for the same id, with different inputs.
    reaction.create(execution_id="body.subject + '-reaction'")
    relay.await_count(1, "dead_lettered")
    (letter,) = dead_letters(sandbox)
    assert (letter["code"], letter["event"]["data"]["status"]) == ("EXECUTION_EXISTS", "COMPLETED")
