import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { Agent, get, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "./client.js";
import type { Worker } from "./worker.js";

const POLL_MS = 20;

export interface DevNodeOptions {
  /** Defaults to `ORBIT_BIN`, or else `orbit` on the PATH. */
  binary?: string;
  /** Further flags for `orbit dev`. Other `ORBIT_*` and `OTEL_*` variables do not reach the node. */
  args?: readonly string[];
  /** Time for the node to become ready. Defaults to 60,000. */
  timeoutMs?: number;
}

interface Addresses {
  grpc: string;
  http: string;
  health: string;
}

/**
 * A throwaway `orbit dev` on free loopback ports, with temporary data.
 *
 * @example
 * const node = await DevNode.start();
 * after(() => node.stop());
 * node.run(worker);
 * await node.client.deploy(source);
 * const output = await (await node.client.start("payment", { cents: 4500 })).result();
 */
export class DevNode {
  /** The gRPC `host:port`, for `Client` and `Worker`. */
  readonly address: string;
  /** The `host:port` of the HTTP API. */
  readonly httpAddress: string;
  /** A client without credentials. `stop` closes it. */
  readonly client: Client;
  readonly #process: NodeProcess;
  readonly #stop = new AbortController();
  readonly #workers: Promise<void>[] = [];

  private constructor(child: NodeProcess, { grpc, http }: Addresses) {
    this.#process = child;
    this.address = grpc;
    this.httpAddress = http;
    this.client = new Client(grpc);
  }

  /** Starts a node and waits until it is ready. */
  static async start({ binary, args = [], timeoutMs = 60_000 }: DevNodeOptions = {}): Promise<DevNode> {
    const child = new NodeProcess(binary ?? (process.env.ORBIT_BIN || "orbit"), args);
    try {
      return new DevNode(child, await child.ready(timeoutMs));
    } catch (error) {
      await child.stop();
      throw error;
    }
  }

  /** Runs a copy of `worker` on this node until `stop`. It has the same handlers and hooks, but no credentials. */
  run(worker: Worker): void {
    const running = worker.copyFor(this.address).run({ signal: this.#stop.signal, graceMs: 0 });
    // Without a worker, a test would wait for its result for ever. `stop` throws the error.
    running.catch(() => this.client.close());
    this.#workers.push(running);
  }

  /** The node's output so far. */
  log(): string {
    return this.#process.log();
  }

  /** Stops the workers, kills the node and removes its data. Rejects if a worker failed. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled(this.#workers);
    this.client.close();
    await this.#process.stop();
    await Promise.all(this.#workers);
  }
}

class NodeProcess {
  readonly #directory = mkdtempSync(join(tmpdir(), "orbit-"));
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #onExit = (): void => {
    this.#child.kill("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  };

  constructor(binary: string, args: readonly string[]) {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(ORBIT|OTEL)_/.test(name)));
    // As variables, these settings yield to the caller's flags.
    for (const listener of ["HTTP", "GRPC", "PEER", "HEALTH"]) env[`ORBIT_${listener}_LISTEN`] = "127.0.0.1:0";
    env.ORBIT_CLUSTER_SHARDS = "1";
    const log = openSync(join(this.#directory, "log"), "w");
    const command = ["dev", "--data-dir", join(this.#directory, "data"), ...args];
    this.#child = spawn(binary, command, { env, stdio: ["ignore", log, log] });
    closeSync(log);
    this.#closed = new Promise((resolve) => this.#child.once("close", resolve));
    process.on("exit", this.#onExit);
  }

  async ready(timeoutMs: number): Promise<Addresses> {
    await once(this.#child, "spawn").catch((cause: unknown) => {
      const message = `cannot run ${this.#child.spawnfile}; put orbit on the PATH, or set ORBIT_BIN to its path`;
      throw new Error(message, { cause });
    });
    const deadline = performance.now() + timeoutMs;
    while (this.#child.exitCode === null && this.#child.signalCode === null && performance.now() < deadline) {
      const addresses = await this.#probe().catch(() => undefined);
      if (addresses) return addresses;
      await sleep(POLL_MS);
    }
    throw new Error(`orbit dev did not become ready:\n${this.log().slice(-4_000)}`);
  }

  log(): string {
    return readFileSync(join(this.#directory, "log"), "utf8");
  }

  async stop(): Promise<void> {
    process.off("exit", this.#onExit);
    this.#child.kill("SIGKILL");
    await this.#closed;
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #probe(): Promise<Addresses | undefined> {
    const addresses = JSON.parse(readFileSync(join(this.#directory, "data/addresses.json"), "utf8")) as Addresses;
    // The global agent may use a proxy.
    const options = { agent: new Agent(), signal: AbortSignal.timeout(5_000) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(`http://${addresses.health}/readyz`, options, resolve).on("error", reject);
    });
    response.resume();
    return response.statusCode === 200 ? addresses : undefined;
  }
}
