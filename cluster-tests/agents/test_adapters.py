"""The guarantees that every adapter gives, with its framework's real provider client."""

import json
import re
import shutil
import threading
from contextlib import closing
from pathlib import Path

import pytest
from orbit_agents.programs import ADAPTERS, Program
from orbit_agents.provider import Script
from orbit_nodes.sandbox import open_sandbox
from orbit_sdk import ExecutionFailed, SyncClient


class Agent(Program):
    def begin(self, id, *turns, **settings):
        script = self.provider.scripts[id] = Script(list(turns), **settings)
        return self.client.start("travel", id, id=id), script

    def answer(self, script):
        question = script.calls("ask")[-1]["value"]
        self.client.signal_by_key("travel", "agent_answer", question["yes"], key=question["token"])


@pytest.fixture(scope="module", params=ADAPTERS)
def agent(request, provider, tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp(request.param)) as sandbox:
        agent = Agent(request.param, sandbox, sandbox.dev(cluster_shards=1), provider)
        agent.client = sandbox.enter_context(SyncClient(agent.node.address("grpc")))
        agent.start()
        yield agent


def call(tool, value):
    return tool, {"value": value}


def event(execution, kind, matches=lambda event: True):
    with closing(execution.stream()) as updates:
        for found in (update.event for update in updates if update.event):
            if found["type"] == kind and matches(found):
                return found
            assert found["type"] != "StepSuspended", found
    raise AssertionError(f"no {kind}: {execution.state()}")


def result(execution):
    event(execution, "WorkflowCompleted")
    return execution.result()


def awaits_approval(execution):
    event(execution, "StepAdded", lambda it: it["step"].startswith("main.wait_"))


def values(script, tool):
    return [it["value"] for it in script.calls(tool)]


@pytest.mark.costly
def test_kill_after_every_step_repeats_no_request_and_survives_edited_prompts(agent):
    turns = [[call("lookUp", f"city {number}")] for number in range(1, 10)]
    execution, script = agent.begin("killed", *turns, "Go to Rome.")
    assert result(execution) == "Go to Rome."
    assert [len(request["messages"]) for request in script.requests] == list(range(2, 22, 2))
    assert values(script, "lookUp") == [f"city {number}" for number in range(1, 10)]
    assert script.tool_messages() == [f"lookUp city {number}" for number in range(1, 10)]
    assert len({request["messages"][0]["content"] for request in script.requests}) == 10


def test_outside_a_function_the_agent_runs_as_before(agent):
    agent.provider.wait(lambda: len(agent.outside.requests) == 2)
    assert [(it["tool"], it["key"]) for it in agent.outside.effects] == [("lookUp", None)]


def test_names_and_keys_equal_the_golden_file(agent):
    first = [call("lookUp", "a"), call("book", "b"), call("lookUp", "c")]
    execution, script = agent.begin("names", first, [call("book", "d")], "done")
    result(execution)
    added = sorted([it["step"], it["spec"]["label"]] for it in execution.history() if "label" in it.get("spec", ()))
    assert added == json.loads(Path(__file__).with_name("names.json").read_text())
    assert script.tool_messages() == ["lookUp a", "book b", "lookUp c", "book d"]


def test_tool_that_books_and_raises_suspends_until_it_is_resolved(agent):
    execution, script = agent.begin("resolved", [call("book", "crash")], "done")
    suspended = event(execution, "StepSuspended")
    assert suspended["step"].startswith("main.tool_book@") and "the line has dropped" in suspended["error"]["message"]
    assert len(script.requests) == 1
    execution.redrive(suspended["step"], action="resolve", output="booked by phone")
    assert execution.result() == "done"
    assert (values(script, "book"), script.tool_messages()) == (["crash"], ["booked by phone"])


def test_unknown_outcome_that_an_operator_fails_ends_the_run_and_is_compensated(agent):
    execution, script = agent.begin("failed", [call("book", "crash")], [call("book", "again")], "done")
    execution.redrive(event(execution, "StepSuspended")["step"], action="fail")
    with pytest.raises(ExecutionFailed, match="the line has dropped"):
        execution.result()
    (booking,), (cancel,) = script.calls("book"), values(script, "cancel")
    assert (cancel["unknown"], cancel["idempotency_key"], len(script.requests)) == (True, booking["key"], 1)


def test_failed_tool_ends_the_run_although_another_is_open(agent):
    agent.orbit("limit", "set", "lookups", "--task", "travel.tool_look_up", "--concurrency", "0")
    execution, script = agent.begin("sibling", [call("book", "crash"), call("lookUp", "Rome")], "done")
    execution.redrive(event(execution, "StepSuspended")["step"], action="fail")
    agent.orbit("limit", "delete", "lookups")
    with pytest.raises(ExecutionFailed, match="the line has dropped"):
        execution.result()
    assert (len(script.requests), len(script.calls("cancel"))) == (1, 1)


def test_two_failed_tools_end_the_run(agent):
    execution, script = agent.begin("both", [call("book", "crash")] * 2, "done")
    suspended = (it for it in execution.stream() if (it.event or {}).get("type") == "StepSuspended")
    assert next(suspended) and next(suspended)
    execution.redrive(action="fail")
    with pytest.raises(ExecutionFailed, match="the line has dropped"):
        execution.result()
    assert (len(script.requests), len(script.calls("cancel"))) == (1, 2)


def test_failure_of_a_harmless_tool_reaches_the_model(agent):
    execution, script = agent.begin("harmless", [call("search", "crash")], "done")
    assert result(execution) == "done"
    assert "the line has dropped" in script.tool_messages()[0]


def test_approval_survives_a_node_restart_and_check_accepts_an_edited_prompt(agent):
    execution, script = agent.begin("approved", [call("book", "Ritz")], [call("pay", "90")], "done")
    awaits_approval(execution)
    agent.node.kill().start("dev", cluster_shards=1).ready()
    report = agent.run(agent.functions("check", "--address", agent.node.address("grpc")))
    assert re.findall(r"\d+", report) == ["1", "0", "0"], report
    assert not script.calls("pay")
    agent.answer(script)
    assert result(execution) == "done"
    assert [it["tool"] for it in script.effects] == ["book", "ask", "pay"]
    assert len(script.requests) == 3


def test_cancel_compensates_two_parallel_bookings(agent):
    bookings = [call("book", "Ritz"), call("book", "Savoy")]
    execution, script = agent.begin("cancelled", bookings, [call("pay", "90")], parallel_bookings=2)
    awaits_approval(execution)
    execution.cancel()
    event(execution, "WorkflowCancelled")
    cancels = {it["idempotency_key"]: (it["input"], it["output"]) for it in values(script, "cancel")}
    assert cancels == {it["key"]: ({"value": it["value"]}, f"book {it['value']}") for it in script.calls("book")}
    assert len(cancels) == 2


def test_cancel_during_a_booking_compensates_it_with_its_result(agent):
    execution, script = agent.begin("interrupted", [call("book", "slow")], "done")
    agent.provider.wait(lambda: script.calls("book"))
    execution.cancel()
    event(execution, "WorkflowCancelled")
    assert [(it["output"], it["unknown"]) for it in values(script, "cancel")] == [("book slow", False)]


def test_invalid_arguments_go_back_to_the_model_and_are_not_compensated(agent):
    execution, script = agent.begin("invalid", [("book", {"hotel": 7})], [call("pay", "90")])
    awaits_approval(execution)
    assert script.tool_messages()
    execution.cancel()
    event(execution, "WorkflowCancelled")
    assert [it["tool"] for it in script.effects] == ["ask"]


@pytest.mark.parametrize(("value", "code"), [("huge", "OUTPUT_TOO_LARGE"), ("opaque", "INVALID_OUTPUT")])
def test_result_that_cannot_be_recorded_names_the_tool(agent, value, code):
    execution, _ = agent.begin(value, [call("lookUp", value)])
    error = event(execution, "StepSuspended")["error"]
    execution.cancel()
    assert error["code"] == code and "the tool lookUp" in error["message"] and "large field" in error["message"]


def test_model_request_is_retried_after_the_delay_that_the_provider_asks_for(agent):
    execution, script = agent.begin("limited", "done", errors=[(429, {"retry-after-ms": "70"}), (503, {})])
    assert (result(execution), len(script.requests)) == ("done", 3)
    assert event(execution, "StepAttemptFailed")["error"]["details"]["$retry_after_ms"] == 70


@pytest.mark.parametrize(("status", "requests"), [(500, 3), (400, 1)])
def test_model_error_fails_the_function(agent, status, requests):
    execution, script = agent.begin(f"status-{status}", errors=[(status, {})] * 4)
    assert event(execution, "WorkflowFailed")["error"]["code"] == "MODEL_ERROR"
    assert len(script.requests) == requests


def test_response_that_breaks_off_is_retried(agent):
    execution, script = agent.begin("truncated", "done", errors=[(200, {"content-length": "999"})])
    assert (execution.result(), len(script.requests)) == ("done", 2)


def test_response_without_an_answer_is_a_model_error(agent):
    execution, _ = agent.begin("unreadable", 200)
    assert event(execution, "WorkflowFailed")["error"]["code"] == "MODEL_ERROR"


def test_limit_holds_back_a_tool(agent):
    agent.orbit("limit", "set", "bookings", "--task", "travel.tool_book", "--concurrency", "0")
    execution, script = agent.begin("held", [call("book", "Ritz"), call("lookUp", "Rome")], "done")
    event(execution, "StepSucceeded", lambda it: it["step"].startswith("main.tool_look_up@"))
    assert not script.calls("book")
    agent.orbit("limit", "delete", "bookings")
    assert (result(execution), values(script, "book")) == ("done", ["Ritz"])


@pytest.mark.costly
def test_request_that_is_repeated_after_a_restore_books_under_the_same_key(agent):
    data, copy = agent.sandbox.directory / agent.node.name, agent.sandbox.directory / "copy"
    agent.orbit("limit", "set", "model", "--task", "travel.model", "--concurrency", "0")
    execution, script = agent.begin("restored", [call("book", "Ritz")], "done")
    event(execution, "StepAdded")
    agent.node.kill()
    shutil.copytree(data, copy)
    for _ in range(2):
        shutil.rmtree(data)
        shutil.copytree(copy, data)
        agent.node.start("dev", cluster_shards=1).ready()
        agent.orbit("limit", "delete", "model")
        agent.orbit("watch", "restored")
        agent.node.kill()
    agent.node.start("dev", cluster_shards=1).ready()
    call_ids = {it["messages"][-1].get("tool_call_id") for it in script.requests} - {None}
    first, second = script.calls("book")
    assert first["key"] == second["key"] and len(call_ids) == 2


only_ai_sdk = pytest.mark.parametrize("agent", ["ai_6", "ai_7"], indirect=True)


@only_ai_sdk
def test_unknown_outcome_in_the_last_step_of_the_loop_fails_the_run(agent):
    execution, _ = agent.begin("last", [call("book", "crash")])
    execution.redrive(event(execution, "StepSuspended")["step"], action="fail")
    with pytest.raises(ExecutionFailed, match="the line has dropped"):
        execution.result()


@only_ai_sdk
def test_streamed_run_reports_its_text_in_heartbeats(agent):
    resume = threading.Event()
    execution, _ = agent.begin("streamed", "Hello there", resume_stream=resume)
    for update in execution.stream():
        assert (update.event or {}).get("type") != "StepSuspended", update.event
        if update.details == {"text": "Hello"}:
            resume.set()
    assert execution.result() == "Hello there"


@only_ai_sdk
def test_streamed_run_keeps_an_unknown_outcome_from_the_model(agent):
    execution, script = agent.begin("streamed-crash", [call("lookUp", "Rome")], [call("book", "crash")], "done")
    execution.redrive(event(execution, "StepSuspended")["step"], action="fail")
    with pytest.raises(ExecutionFailed, match="the line has dropped"):
        execution.result()
    assert (len(script.requests), len(script.calls("cancel"))) == (2, 1)


@only_ai_sdk
@pytest.mark.parametrize("bookings", [0, 1])
def test_model_error_fails_a_streamed_run(agent, bookings):
    execution, script = agent.begin(f"streamed-error-{bookings}", *[[call("book", "Ritz")]] * bookings, 400)
    assert event(execution, "WorkflowFailed")["error"]["code"] == "MODEL_ERROR"
    assert len(script.calls("cancel")) == bookings


@only_ai_sdk
def test_calls_with_one_id_are_compensated_with_their_own_arguments(agent):
    bookings = [call("book", "Ritz"), call("book", "Savoy")]
    execution, script = agent.begin("one-id", bookings, 400, call_id="call_0")
    event(execution, "WorkflowFailed")
    cancels = {it["output"]: it["input"]["value"] for it in values(script, "cancel")}
    assert cancels == {"book Ritz": "Ritz", "book Savoy": "Savoy"}


@only_ai_sdk
@pytest.mark.parametrize("id", ["unwrapped", "streamed-unwrapped"])
def test_tool_that_is_not_durable_is_named_before_any_request(agent, id):
    execution, script = agent.begin(id, [call("book", "Ritz")], "done")
    message = event(execution, "StepAttemptFailed")["error"]["message"]
    execution.cancel()
    assert "the tool book would run outside a step" in message and not script.requests


AI_SDK_RESPONSES = [
    {"content": [{"type": "tool-call", "toolCallId": "1", "toolName": "book", "input": '{"value": "Ritz"}'}]},
    {"content": [{"type": "text", "text": "done"}]},
]
OPENAI_TEXT = {"type": "output_text", "text": "done", "annotations": []}
MOCKED_RESPONSES = {
    "openai_agents": [
        {"output": [{"type": "function_call", "call_id": "1", "name": "book", "arguments": '{"value": "Ritz"}'}]},
        {
            "output": [
                {"type": "message", "id": "2", "role": "assistant", "status": "completed", "content": [OPENAI_TEXT]}
            ]
        },
    ],
    "ai_6": AI_SDK_RESPONSES,
    "ai_7": AI_SDK_RESPONSES,
    "pydantic_ai": [
        {"parts": [{"part_kind": "tool-call", "tool_name": "book", "args": {"value": "Ritz"}}]},
        {"parts": [{"part_kind": "text", "content": "done"}]},
    ],
}


@pytest.mark.costly
@pytest.mark.parametrize("command", ["test", "explore"])
def test_simulation_runs_the_agent_with_scripted_responses(agent, command):
    booking, answer = MOCKED_RESPONSES[agent.adapter]
    mocks = {"travel.model": [{"times": 1, "output": booking}, {"output": answer}]}
    case = {
        "name": "books",
        "input": "simulated",
        "mocks": mocks | {"travel.tool_book": {"output": "room 7"}},
        "harmless": ["travel.model", "travel.finish"],
        "expect": {"status": "completed", "output": "done", "inputs": {"travel.tool_book": [{"value": "Ritz"}]}},
    }
    print(agent.simulate(command, agent.sandbox.write("travel.test.yaml", json.dumps([case]))))
