// The option blobs. cluster-tests/blobs covers S3 and the exchange with Python.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { z } from "zod";
import { generate } from "../dist/src/contracts/generate.js";
import { Blobs, Client, completionToken, defer, FolderStore, isBlobRef } from "../dist/src/index.js";
import { run } from "../dist/src/testing.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, oneStep, serve, tempDir, version } from "./support.js";

const node = sharedNode();
const store = new FolderStore(tempDir());
const blobs = new Blobs(store);
const file = Buffer.from([255, 0, 1]);
const scan = { file, text: "é".repeat(1_200_000) };
const task = (handler) => ({ name: "task", version, handler });
const REVIEW = `
name: review
version: 1.0.0
signals: {page: {}}
queries: {original: input}
steps: [{id: page, await: {signal: page}}]
result: "\${steps.page.output}"`;

function connect(t) {
  const client = new Client(node.address, { blobs });
  t.after(() => client.close());
  return client;
}

test("binary values arrive as buffers, and other values keep their JSON rules", async () => {
  const values = [file.subarray(1), new Uint8Array(file).buffer, { toJSON: () => [file] }, new Date(0), undefined];
  assert.deepEqual(await blobs.load(await blobs.save(values)), [
    file.subarray(1),
    file,
    [file],
    new Date(0).toJSON(),
    null,
  ]);
  for (const bad of [new Map(), new Date(NaN), NaN, new Float32Array(1)]) {
    const handler = task(() => ({ file, bad }));
    await assert.rejects(run(handler, null, {}, { blobs }), { code: "INVALID_OUTPUT" });
  }
});

test("a damaged reference never reaches the handler", async () => {
  const reference = await blobs.save(file);
  for (const key of [...Object.keys(reference), "url"]) {
    for (const damage of [null, true, -1, 1.5, 2, 2 ** 40, "json", "a/b", "0".repeat(64), [], {}]) {
      const error = await run(task(assert.fail), { ...reference, [key]: damage }, {}, { blobs }).catch((e) => e);
      assert.match(error.code, /^BLOB_(INVALID|MISSING|ALTERED|TOO_LARGE)$/);
      assert.deepEqual([error.retryable, error.unknown], [error.code === "BLOB_MISSING", false]);
    }
  }
});

test("a failed write does not repeat the handler, and finally has an unknown outcome", async (t) => {
  const book = task(t.mock.fn(() => file));
  t.mock.method(store, "put", () => Promise.reject(new Error("the disk is full")), { times: 2 });
  assert.deepEqual(await run(book, null, {}, { blobs: new Blobs(store, { retryForMs: 600_000 }) }), file);
  assert.equal(book.handler.mock.callCount(), 1);

  const unmounted = new Blobs(new FolderStore(join(tempDir(), "no")), { retryForMs: 0 });
  await assert.rejects(run(book, null, {}, { blobs: unmounted }), { code: "BLOB_UNAVAILABLE", unknown: true });
  await assert.rejects(unmounted.load(await blobs.save(file)), { code: "BLOB_UNAVAILABLE" });
  await assert.rejects(new Blobs(store, { maxBytes: 5 }).save([file, file]), { code: "BLOB_TOO_LARGE" });
  assert.throws(() => node.worker({ blobs: store }), /new Blobs/);
});

test("starts, signals, queries and schedules carry large fields", async (t) => {
  const client = connect(t);
  await client.deploy(REVIEW);
  const first = await client.start("review", scan, { id: "first" });
  assert.equal((await client.start("review", scan, { id: "first" })).created, false);
  await first.signal("page", scan);
  const second = await client.signalWithStart("review", scan, { id: "second", signalName: "page", payload: scan });
  for (const execution of [first, second]) {
    assert.deepEqual([await execution.result(), await execution.query("original")], [scan, scan]);
  }
  const input = { text: "a".repeat(300_000) };
  const { settings } = await client.schedule("day").create({ workflow: "review", input, interval: "1d", paused: true });
  assert.deepEqual(await blobs.load(settings.input), input);
});

test("a completion token takes a file twice", async (t) => {
  const [client, worker, token] = [connect(t), node.worker({ blobs }), deferred()];
  worker.task("upload", { version }, async (_, ctx) => {
    token.resolve(await completionToken(ctx));
    defer(ctx);
  });
  serve(t, worker);
  await client.deploy(oneStep("upload"));
  const execution = await client.start("upload", { value: 1 });
  for (let count = 0; count < 2; count++)
    assert.ok((await client.completeDeferred(await token.promise, file)).accepted);
  assert.deepEqual(await execution.result(), file);
});

test("a function passes references on, and cannot mistake one for its content", async (t) => {
  const worker = node.worker({ blobs, guardGlobals: true });
  const measure = worker.task(
    "measure",
    { version, input: z.union([z.string(), z.custom(isBlobRef)]) },
    (text) => text.length,
  );
  const definition = worker.function("scans", { version, uses: [measure] }, async (_, ctx) => {
    const { file, text } = await ctx.step("fetch", () => scan);
    for (const read of [() => text.length, () => `${text}`, () => [...file]]) assert.throws(read, /pass the field/);
    return [await ctx.call("measure", measure, text), await ctx.step("first", (bytes) => bytes[0], file), file];
  });
  const execution = await node.start(t, worker, definition);
  await eventOf(execution, "WorkflowCompleted");
  assert.deepEqual(await blobs.load(await execution.result()), [scan.text.length, 255, file]);
});

test("generated types describe the content", async () => {
  const fields = "file: &blob {type: object, required: [$blob]}, text: {anyOf: [{type: string}, *blob]}";
  const text = `tasks: {a: {input: {type: object, properties: {${fields}}}}}`;
  assert.match(await generate([{ name: "a.yaml", text }]), /file\?: Uint8Array;\s+text\?: string;/);
});
