"""Makes the requests of the page, from its origin."""

import json
from urllib.request import ProxyHandler, Request, build_opener

import agent

http = build_opener(ProxyHandler({}))


def test_the_page_can_follow_the_agent_and_approve_its_call():
    with agent.serve() as url:
        origin, port = url.split("/?api_port=")
        assert b"page.js" in http.open(url, timeout=30).read()

        def request(path, body=None):
            headers = {"origin": origin, "content-type": "application/json"}
            data = body and json.dumps(body).encode()
            response = http.open(Request(f"http://127.0.0.1:{port}/v1/executions{path}", data, headers), timeout=60)
            assert response.headers["access-control-allow-origin"] == origin
            return response

        request("", {"workflow": "agent", "execution_id": "a", "input": {"prompt": "Where is my lamp?"}})
        stream = request("/a/stream")
        last, approved = {"digest": "", "finished": False}, []
        while not last["finished"]:
            last = json.load(request(f"/a/queries/progress?wait_ms=300000&changed_from={last['digest']}"))
            for call in last["value"]["awaiting_approval"]:
                approved.append((last["value"]["turn"], call["tool"]))
                request("/a/signals/verdict", {"call": call["id"], "approved": True})
        updates = [json.loads(line.removeprefix(b"data:")) for line in stream if line.startswith(b"data:")]

    assert approved == [(2, "refund")]
    events = [update["event"] for update in updates if update["kind"] == "event"]
    outputs = {event["step"]: event.get("output") for event in events if event["type"] == "StepSucceeded"}
    assert outputs["turn#3.model"]["text"].startswith("I have refunded")
    drafts = [(update["unit"], update["details"]["text"]) for update in updates if update["kind"] == "heartbeat"]
    assert drafts and all(outputs[unit]["text"].startswith(text) for unit, text in drafts)
    assert (updates[-1]["kind"], updates[-1]["status"]) == ("end", "COMPLETED")
