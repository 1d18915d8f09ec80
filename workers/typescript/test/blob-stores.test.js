// Stores whose share is unmounted, or whose server stalls.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { S3 } from "@aws-sdk/client-s3";
import { Blobs, FolderStore, S3Store } from "../dist/src/index.js";
import { deferred, tempDir } from "./support.js";

const file = Buffer.from("scan");
const reference = await new Blobs(new FolderStore(tempDir())).save(file);
const TIMED_OUT = { code: "BLOB_UNAVAILABLE", message: /timeoutMs/ };

test("a folder without its marker is unavailable", async () => {
  const folder = tempDir();
  const marker = join(folder, ".mounted");
  const blobs = new Blobs(new FolderStore(folder, { marker: ".mounted" }), { retryForMs: 0 });
  await assert.rejects(blobs.save(file), { code: "BLOB_UNAVAILABLE", message: /\.mounted is missing/ });
  assert.deepEqual(readdirSync(folder), []);
  await assert.rejects(blobs.load(reference), { code: "BLOB_UNAVAILABLE" });

  writeFileSync(marker, "");
  await assert.rejects(blobs.load(reference), { code: "BLOB_MISSING" });
  assert.deepEqual(await blobs.load(await blobs.save(file)), file);
  rmSync(marker);
  await assert.rejects(blobs.load(reference), { code: "BLOB_UNAVAILABLE" });
});

/** Blobs in a bucket on loopback. `closed` resolves when the client drops its first connection. */
async function bucket(t, respond, options) {
  const closed = deferred();
  const server = createServer((_, response) => respond(response));
  server.on("connection", (socket) => socket.on("close", closed.resolve));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const client = new S3({
    endpoint: `http://127.0.0.1:${server.address().port}`,
    region: "us-east-1",
    credentials: { accessKeyId: "id", secretAccessKey: "secret" },
    defaultsMode: "standard",
    forcePathStyle: true,
  });
  return { blobs: new Blobs(new S3Store(client, "bucket", "", options), { retryForMs: 0 }), closed: closed.promise };
}

for (const [name, headers] of [
  ["a body", {}],
  ["a body with a checksum", { "x-amz-checksum-crc32": "AAAAAA==" }],
]) {
  test(`${name} that stalls is an outage, and its connection is closed`, async (t) => {
    const stall = (response) => response.writeHead(200, { "content-length": 4, ...headers }).write("sc");
    const { blobs, closed } = await bucket(t, stall, { timeoutMs: 1_000 });
    await assert.rejects(blobs.load(reference), TIMED_OUT);
    await closed;
  });
}

test("a request without a response is an outage", async (t) => {
  const { blobs } = await bucket(t, () => {}, { timeoutMs: 50 });
  await assert.rejects(blobs.load(reference), TIMED_OUT);
  await assert.rejects(blobs.save(file), TIMED_OUT);
});

test("a body is read whole, and a missing key is a missing blob", async (t) => {
  const present = await bucket(t, (response) => response.write("sc", () => response.end("an")));
  assert.deepEqual(await present.blobs.load(reference), file);
  const absent = await bucket(t, (response) => response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>"));
  await assert.rejects(absent.blobs.load(reference), { code: "BLOB_MISSING" });
});

test("slow transfers outlast the limit", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  async function* slowBody() {
    for (const byte of file) {
      t.mock.timers.tick(59_000);
      yield Buffer.of(byte);
    }
  }
  const store = new S3Store({
    getObject: async () => ({ Body: slowBody() }),
    putObject: async () => t.mock.timers.tick(69_000),
  });
  assert.deepEqual(Buffer.from(await store.get("name")), file);
  await store.put("name", Buffer.alloc(1_000_000));
  await assert.rejects(store.put("name", file), /timeoutMs/);
});

test("the caller's signal ends a read whose client ignores it", async () => {
  const caller = new AbortController();
  const transformToByteArray = () => new Promise(() => caller.abort(new Error("cancelled")));
  const store = new S3Store({ getObject: async () => ({ Body: { transformToByteArray } }), putObject() {} });
  await assert.rejects(store.get("name", caller.signal), /cancelled/);
});
