// The measured functions. The arguments are the node's address, a port for the counters, and worker options as JSON.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { getHeapSnapshot } from "node:v8";
import { Activation } from "../../../workers/typescript/dist/src/functions/activation.js";
import { Client, signalRef, Worker } from "../../../workers/typescript/dist/src/index.js";

const [address, port, options] = process.argv.slice(2);
const counters = { starts: 0, parks: 0, journal_steps: 0, journal_bytes: 0, resumed_ns: 0 };
const go = signalRef("go");
const echo = (value) => value;
/** 8 KB that differ in each turn. */
const reply = ({ length }) => createHash("shake256", { outputLength: 6_000 }).update(String(length)).digest("base64");

const functions = {
  async three(value, ctx) {
    for (let step = 0; step < 3; step++) value = await ctx.step("echo", echo, value);
    return value;
  },
  async chain({ n }, ctx) {
    counters.starts++;
    for (let step = 0; step < n; step++) await ctx.step("echo", echo, step);
  },
  loop: ({ n }, ctx) =>
    ctx.repeat("round", 0, async (_, iteration) => {
      if (iteration >= n) await ctx.waitForSignal("wait", go);
      await ctx.step("note", () => void (counters.resumed_ns = Number(process.hrtime.bigint())));
      return { done: false, value: iteration };
    }),
  sleeper: (_, ctx) => ctx.sleep("pause", "30d"),
  async agent({ n }, ctx) {
    const transcript = [];
    while (transcript.length < n) transcript.push(await ctx.step("model", reply, transcript));
  },
};

// The SDK has no metrics for parks and journals.
const { onResponse } = Activation.prototype;
Activation.prototype.onResponse = function (request, response) {
  if (response.ended && request.entries[0]?.action === "park") counters.parks++;
  if (request.journalAfter !== undefined) {
    counters.journal_steps += response.steps.length;
    counters.journal_bytes += JSON.stringify(response.steps).length;
  }
  onResponse.call(this, request, response);
};

/** The size of the objects in a heap snapshot, which has only those that survive a full collection. */
async function liveBytes(stream) {
  const { snapshot, nodes } = await json(stream);
  const fields = snapshot.meta.node_fields;
  return nodes.reduce((sum, value, index) => (fields[index % fields.length] === "self_size" ? sum + value : sum), 0);
}

const threadStarted = once(process, "worker");
async function heapBytes() {
  const [sessionThread] = await threadStarted;
  return (await liveBytes(getHeapSnapshot())) + (await liveBytes(await sessionThread.getHeapSnapshot()));
}

const [worker, client] = [new Worker(address, JSON.parse(options)), new Client(address)];
for (const [name, code] of Object.entries(functions)) {
  await client.deploy(worker.function(name, { version: "1.0.0", uses: name === "loop" ? [go] : [] }, code));
}
client.close();
const server = createServer(async ({ url }, response) => {
  response.end(JSON.stringify(url === "/v1/heap" ? await heapBytes() : counters));
});
server.listen(Number(port), "127.0.0.1").unref();
await worker.run();
