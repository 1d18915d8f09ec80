import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

export const orbit = process.env.ORBIT_BIN ?? "orbit";
export const version = "1.0.0";
export const logger = { info() {}, warn() {} };

export function tempDir() {
  const dir = mkdtempSync(join(tmpdir(), "orbit-sdk-"));
  process.on("exit", () => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

export function deferred() {
  let resolve;
  const promise = new Promise((settle) => (resolve = settle));
  return { promise, resolve };
}

/** Starts a process. `stop` signals it and returns its exit code. */
export function launch(command, args, options = {}) {
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"], ...options });
  const exited = once(child, "exit");
  process.prependListener("exit", () => child.kill("SIGKILL"));
  const stop = async (signal = "SIGKILL") => {
    child.kill(signal);
    return (await exited)[0];
  };
  return { stdout: child.stdout, stop };
}

export async function startNode(args = [], cwd = tempDir()) {
  const listeners = ["http", "grpc", "peer", "health"].map((name) => `--${name}-listen=127.0.0.1:0`);
  const node = launch(orbit, ["dev", "--cluster-shards=1", "--log-level=error", ...listeners, ...args], { cwd });
  for await (const line of createInterface(node.stdout)) {
    const address = /gRPC\s+https?:\/\/(\S+)/.exec(line)?.[1];
    if (address) return { address, stop: node.stop };
  }
  assert.fail("the node exited before it printed its address");
}

/** Runs a worker until the test ends or the returned function is called. */
export function serve(t, worker) {
  const controller = new AbortController();
  const running = worker.run({ signal: controller.signal, graceMs: 0 });
  const stop = () => {
    controller.abort();
    return running;
  };
  t.after(stop);
  return stop;
}

/** A workflow that passes `input.value` to the task of the same name and returns its output. */
export function oneStep(name) {
  return `
name: ${name}
version: 1.0.0
tasks: {${name}: {version: 1.0.0}}
steps: [{id: only, task: ${name}, input: "\${input.value}", retry: {max_attempts: 2, initial_delay: 10ms}}]
result: "\${steps.only.output}"`;
}
