// The adapter's behaviour with a node is tested in cluster-tests/agents.
import assert from "node:assert/strict";
import { test } from "node:test";
import { currentFunctionContext } from "orbit-sdk";
import { durable } from "orbit-sdk/ai";

const model = { specificationVersion: "v3" };
const tools = { book: { execute: () => "room 7" } };

test("durable names an unsupported model or option before any step", () => {
  assert.throws(() => durable({ model: "openai/gpt" }), /cannot be an id/);
  assert.throws(() => durable({ model: { specificationVersion: "v2" } }), /v2 is not supported/);
  assert.throws(() => durable({ model, tools }, { tools: { pay: {} } }), /unknown tool pay/);
  assert.throws(() => durable({ model, tools }, { tools: { book: { retries: 2 } } }), /unknown option retries/);
  assert.throws(() => durable({ model, tools }, { book: { harmless: true } }), /unknown option book/);
  assert.throws(() => durable({ model }, { model: { maxAttempts: 5 } }), /model has the unknown option maxAttempts/);
});

test("outside a function, a durable tool keeps its result and its conversion", () => {
  const toModelOutput = ({ output }) => ({ type: "text", value: output.toUpperCase() });
  const { book } = durable({ model, tools: { book: { ...tools.book, toModelOutput } } }).tools;
  assert.equal(currentFunctionContext(), undefined);
  assert.equal(book.toModelOutput({ output: book.execute({}, {}) }).value, "ROOM 7");
});
