// The scenario of tests/scenario.py, with types from openapi-typescript.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import createClient from "openapi-fetch";
import type { paths } from "./orbit.mjs";

const [baseUrl, token, workflow] = process.argv.slice(2);
const api = createClient<paths>({ baseUrl, headers: { authorization: `Bearer ${token}` } });
const wait = async (id: string) => (await api.GET("/v1/executions/{id}/wait", { params: { path: { id } } })).data;

const document = JSON.parse(readFileSync(workflow, "utf8"));
const deployed = await api.POST("/v1/workflows", { params: { query: { form: "list" } }, body: document });
assert.ok(deployed.data?.workflows[0].created);
for (const who of ["ann", "bob"]) {
  const body = { workflow: "greet", execution_id: who, input: { who }, version: null };
  assert.ok((await api.POST("/v1/executions", { body })).data?.created);
}
const signalled = await api.POST("/v1/executions/{id}/signals/{name}", {
  params: { path: { id: "ann", name: "go" } },
  body: { word: "hello" },
});
assert.ok(signalled.data?.accepted);
const answer = await api.GET("/v1/executions/{id}/queries/{name}", { params: { path: { id: "ann", name: "who" } } });
assert.equal(answer.data?.value, "ann");

const contracts = [{ task_name: "greet", contract_version: "1.0.0" }];
const session = await api.POST("/v1/workers/register", { body: { worker_id: "w", runtime: "typescript", contracts } });
assert.ok(session.data);
const poll = { worker_session_id: session.data.worker_session_id, max_tasks: 1 };
const task = (await api.POST("/v1/workers/poll", { body: poll })).data?.tasks[0];
assert.ok(task);
const input = task.input as { word: string; who: string };
const output = { text: `${input.word} ${input.who}` };
assert.ok((await api.POST("/v1/tasks/complete", { body: { token: task.token, output } })).data?.accepted);
assert.equal((await api.POST("/v1/workers/poll", { body: { ...poll, wait_ms: 0 } })).response.status, 204);
assert.deepEqual((await wait("ann"))?.output, output);

const listed = await api.GET("/v1/executions", { params: { query: { status: "RUNNING", attr: ["who:bob"] } } });
assert.equal(listed.data?.executions.length, 1);
await api.POST("/v1/executions/{id}/cancel", { params: { path: { id: listed.data.executions[0].execution_id } } });
assert.equal((await wait("bob"))?.status, "CANCELLED");
const missing = await api.GET("/v1/executions/{id}", { params: { path: { id: "nobody" } } });
assert.equal(missing.error?.error.code, "NOT_FOUND");
