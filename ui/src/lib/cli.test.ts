import assert from "node:assert/strict";
import { test } from "node:test";
import { orbit } from "./cli";

test("a command omits the default address", () => {
  assert.equal(orbit("http://127.0.0.1:7400/ui/#/executions/a"), "orbit");
});

test("a command has any other address, with its path prefix and without a password", () => {
  assert.equal(orbit("https://ada:secret@ops.test/orbit/ui/?a#/b/c"), "orbit --address https://ops.test/orbit");
  assert.equal(orbit("http://[::1]:7410/ui/index.html"), "orbit --address 'http://[::1]:7410'");
});
