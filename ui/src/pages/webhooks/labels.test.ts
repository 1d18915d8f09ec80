import assert from "node:assert/strict";
import { test } from "node:test";
import { webhookUrl } from "./labels";

test("the URL is the node's, or else keeps the path prefix of the page", () => {
  const [path, page] = ["/hooks/pay", "https://tools.example/orbit/ui/#/webhooks/pay"];
  assert.equal(webhookUrl({ path }, page), "https://tools.example/orbit/hooks/pay");
  assert.equal(webhookUrl({ path, url: "https://in.example/hooks/pay" }, page), "https://in.example/hooks/pay");
});
