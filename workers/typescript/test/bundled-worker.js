// A program for a bundler. It runs three functions, prints how each has ended, and stops its worker.
import { Client, Failure, Worker } from "../dist/src/index.js";

const [address, prefix] = process.argv.slice(2);
const [worker, client] = [new Worker(address, { logger: { info() {}, warn() {} } }), new Client(address)];
const version = "1.0.0";
const functions = [
  worker.function("greet", { version }, (_, ctx) => ctx.step("compose", () => "Hello")),
  worker.function("careless", { version }, () => void Promise.reject(new Failure("REFUSED"))),
  worker.function("clock", { version }, () => Date.now()),
];

async function outcomeOf(execution) {
  for await (const { event } of execution.stream()) {
    if (event?.type === "StepSuspended") return `${event.error.code}: ${event.error.message}`;
  }
  return execution.result();
}

async function main() {
  const shutdown = new AbortController();
  const running = worker.run({ signal: shutdown.signal, graceMs: 3_600_000 });
  for (const definition of functions) {
    await client.deploy(definition);
    console.log(await outcomeOf(await client.start(definition.name, null, { id: `${prefix}-${definition.name}` })));
  }
  shutdown.abort();
  client.close();
  await running;
}

void main();
