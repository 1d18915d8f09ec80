import assert from "node:assert/strict";
import { test } from "node:test";
import { toBinary } from "@bufbuild/protobuf";
import { WorkerMessageSchema } from "../dist/src/gen/orbit/worker/v1/worker_pb.js";
import { Batch } from "../dist/src/session/batch.js";

const limits = { messageBytes: 20_000, payloadBytes: 20_000 };
const failure = { errorCode: "BAD", errorMessage: "€".repeat(20_000), retryable: false, unknown: true };

test("every result is sent, in messages within the limit", () => {
  const batch = new Batch(limits);
  for (let bytes = 0; bytes < 21_000; bytes += 100) {
    batch.taskHeartbeat("token", new Uint8Array(bytes));
    batch.result("token", { output: new Uint8Array(bytes) });
    batch.result("token", { ...failure, details: new Uint8Array(bytes) });
  }
  for (const message of batch.messages) assert.ok(toBinary(WorkerMessageSchema, message).length <= 20_000);
  assert.equal(batch.messages.flatMap((message) => message.results).length, 420);
});

test("an oversized failure keeps its code and flags", () => {
  const batch = new Batch(limits);
  batch.result("token", { ...failure, details: new Uint8Array(30_000) });
  const { errorCode, errorMessage, retryable, unknown, details } = batch.messages[0].results[0].result.value;
  assert.deepEqual([errorCode, retryable, unknown, details], ["BAD", false, true, undefined]);
  assert.ok(Buffer.byteLength(errorMessage) <= 16_384);
});
