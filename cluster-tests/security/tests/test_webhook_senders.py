"""Webhook deliveries that the libraries of Slack and Twilio have signed."""

import hashlib
import json
import time
from urllib.parse import urlencode

import pytest
from multidict import MultiDict
from orbit_nodes.sandbox import ADMIN, WORKER, orbit, receive, until
from slack_sdk.signature import SignatureVerifier
from twilio.request_validator import RequestValidator

SECRET = "8f742231b10e8888abcd99aaabbb85a5"
BASE = "https://hooks.example/orbit"
CHAT = {
    "name": "chat",
    "version": "1.0.0",
    "signals": {"said": {}},
    "steps": [{"id": "wait", "sleep": "1d"}],
}


@pytest.fixture
def node(sandbox):
    node = sandbox.dev(webhooks_public_url=BASE)
    assert orbit("deploy", sandbox.write("chat.json", json.dumps(CHAT)), address=node.address()).returncode == 0
    return node


def create(node, **settings):
    secret = node.sandbox.write("secret", SECRET)
    done = orbit("webhook", "create", "a", address=node.address(), workflow="chat", secret_file=secret, **settings)
    assert done.returncode == 0, done.stderr


def post(node, body, headers, query=""):
    media_type = "application/json" if body.startswith("{") else "application/x-www-form-urlencoded"
    with node.connect() as connection:
        connection.request("POST", f"/hooks/a{query}", body.encode(), headers | {"content-type": media_type})
        return receive(connection)


def slack(node, body, secret=SECRET, age=0):
    timestamp = str(int(time.time()) - age)
    signature = SignatureVerifier(secret).generate_signature(timestamp=timestamp, body=body)
    return post(node, body, {"x-slack-signature": signature, "x-slack-request-timestamp": timestamp})


def twilio(fields, query="", base=BASE, algorithm=None):
    url = f"{base}/hooks/a{query}"
    return {"x-twilio-signature": RequestValidator(SECRET).compute_signature(url, MultiDict(fields), algorithm)}


def last(node):
    return node.call("/v1/webhooks/a/deliveries").json()["deliveries"][0]


def last_history(node):
    return node.call(f"/v1/executions/{last(node)['execution_id']}/history").json()["events"]


def test_slack_verifies_the_url_and_sends_events_buttons_and_commands(node):
    create(node, scheme="slack")
    challenge = json.dumps({"type": "url_verification", "challenge": "3eZbrw1a"})
    assert slack(node, challenge).text == "3eZbrw1a" and last(node)["outcome"] == "filtered"
    event = {"type": "event_callback", "event_id": "Ev1", "challenge": "none"}
    button = {"type": "block_actions", "actions": [{"value": "a+b & ü"}]}
    command = {"command": "/refund", "text": "order 7"}
    for body, expected in [
        (json.dumps(event), event),
        (urlencode({"payload": json.dumps(button)}), button),
        (urlencode(command), command),
    ]:
        response = slack(node, body)
        assert (response.status, response.text) == (200, "")
        assert last_history(node)[0]["input"] == expected
    assert slack(node, json.dumps(event, indent=1)).status == 200 and last(node)["outcome"] == "duplicate"
    assert slack(node, challenge, secret="other").status == slack(node, challenge, age=600).status == 401


def test_twilio_form_has_one_effect_however_it_is_ordered_and_signed(node):
    create(node, scheme="twilio")
    fields, query = [("To", "+1555"), ("Body", "ü & =\n"), ("Media", "b"), ("Media", "a"), ("City", "")], "?a=b%20c"
    response = post(node, urlencode(fields), twilio(fields, query), query)
    assert (response.status, response.headers["content-type"], response.text) == (200, "text/xml", "<Response/>")
    assert last_history(node)[0]["input"] == dict(fields) | {"Media": ["a", "b"]}
    for variant in ({"base": "https://hooks.example:443/orbit"}, {"algorithm": "HMAC_SHA256"}):
        assert post(node, urlencode(fields[::-1]), twilio(fields, query, **variant), query).status == 200
        assert last(node)["outcome"] == "duplicate"
    for headers in (twilio(fields), twilio(fields[1:], query), twilio(fields, query, "https://staging.example/orbit")):
        assert post(node, urlencode(fields), headers, query).status == 401


def test_twilio_signs_json_through_its_hash(node):
    create(node, scheme="twilio")
    query = "?bodySHA256=" + RequestValidator(SECRET).compute_hash('{"a": 1}')
    assert post(node, '{"a": 1}', twilio([], query), query).status == 200
    assert last_history(node)[0]["input"] == {"a": 1}
    assert post(node, '{"a": 2}', twilio([], query), query).status == post(node, '{"a": 2}', twilio([])).status == 401
    node.stop().start("dev").ready()
    until("the advice", lambda: "set webhooks.public_url" in post(node, "", twilio([])).text)


def test_first_signal_starts_the_execution(node):
    expressions = {"execution_id": "body.channel", "payload": "body.text", "start_input": "{'first': body.text}"}
    create(node, scheme="slack", signal="said", priority="1", version="1.0.0", **expressions)
    for text, outcome in [("a", "started"), ("b", "signalled"), ("a", "duplicate")]:
        assert slack(node, f"channel=C1&text={text}").status == 200 and last(node)["outcome"] == outcome
    created, *events = last_history(node)
    assert (created["input"], created["priority"]) == ({"first": "a"}, 1)
    assert [event["payload"] for event in events if event["type"] == "SignalReceived"] == ["a", "b"]


def test_a_withdrawn_workflow_can_get_a_webhook_for_its_open_executions(node):
    assert node.call("/v1/executions", {"workflow": "chat", "execution_id": "C1"}).status == 201
    assert node.call("/v1/workflows/chat/versions/1.0.0/withdraw", {}).status == 200
    create(node, scheme="slack", signal="said", execution_id="body.event.channel", filter="body.event.channel != null")
    for body, outcome in [('{"event": {"channel": "C1"}}', "signalled"), ("{}", "filtered")]:
        assert slack(node, body).status == 200 and last(node)["outcome"] == outcome


def test_signal_with_start_needs_a_signal_and_the_right_to_start(sandbox):
    digest = hashlib.sha256(WORKER.encode()).hexdigest()
    callers = f'client = [{{id = "a", token_sha256 = "{digest}", workflows = ["*"], actions = ["webhook", "signal"]}}]'
    node = sandbox.dev(auth_admin_token=ADMIN, auth_callers_file=sandbox.write("callers.toml", callers))
    settings = {"workflow": "chat", "execution_id": "body.id", "start_input": "{}"}
    assert "needs `signal`" in node.call("/v1/webhooks", {"name": "a", "settings": settings}, ADMIN).text
    settings |= {"signal": "said"}
    for change, code in [({}, 403), ({"start_input": None}, 404)]:
        assert node.call("/v1/webhooks", {"name": "a", "settings": settings | change}, WORKER).status == code
