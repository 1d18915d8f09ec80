import assert from "node:assert/strict";
import { test } from "node:test";
import { generate } from "../dist/src/contracts/generate.js";

// package.test.js checks the generated types with the compiler.
test("a bad document is named", async () => {
  for (const [text, message] of [
    ["tasks: [", /bad.yaml: invalid YAML/],
    ["- 1", /bad.yaml is not a workflow document/],
    ["tasks: {a: {version: 1.0.0}}", /no task/],
    ["tasks: {a.b: {input: {type: string}}, a-b: {input: {}}}", /two different schemas/],
    ["tasks: {a: {input: {items: {$ref: other.json}}}}", /cannot follow/],
  ]) {
    await assert.rejects(generate([{ name: "bad.yaml", text }]), message);
  }
});
