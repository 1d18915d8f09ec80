"""The scenario of scenario.py, with a client from openapi-python-client."""

import json
import sys
from pathlib import Path

from orbit_client import AuthenticatedClient, models
from orbit_client.api.default import cancel, complete, deploy, list_, poll, query, register, show, signal, start, wait

url, token, workflow = sys.argv[1:]
client = AuthenticatedClient(url, token, raise_on_unexpected_status=True)

document = models.Document.from_dict(json.loads(Path(workflow).read_text()))
assert deploy.sync(client=client, body=document, form=models.DeployForm.LIST).workflows[0].created
for who in ("ann", "bob"):
    body = models.StartBody(workflow="greet", execution_id=who, input_={"who": who}, version=None, priority=None)
    assert start.sync(client=client, body=body).created
assert signal.sync("ann", "go", client=client, body={"word": "hello"}).accepted
assert query.sync("ann", "who", client=client).value == "ann"

contracts = [models.TaskContract(task_name="greet", contract_version="1.0.0")]
worker = models.RegisterRequest(worker_id="w", runtime="python", contracts=contracts)
session = register.sync(client=client, body=worker).worker_session_id
[task] = poll.sync(client=client, body=models.PollRequest(worker_session_id=session, max_tasks=1)).tasks
output = {"text": f"{task.input_['word']} {task.input_['who']}"}
assert complete.sync(client=client, body=models.CompleteRequest(token=task.token, output=output)).accepted
assert poll.sync(client=client, body=models.PollRequest(worker_session_id=session, max_tasks=1, wait_ms=0)) is None
state = wait.sync("ann", client=client)
assert (state.status, state.output) == (models.Status.COMPLETED, output) and state.created_at_ms > 2**32

[bob] = list_.sync(client=client, status=models.Status.RUNNING, attr=["who:bob"]).executions
cancel.sync(bob.execution_id, client=client)
assert wait.sync("bob", client=client).status == models.Status.CANCELLED
assert show.sync("nobody", client=client).error.code == "NOT_FOUND"
