import { randomInt } from "node:crypto";
import { writeSync } from "node:fs";
import { backoffMs } from "../backoff.js";
import { Channel } from "../channel.js";
import { attempt, messageOf } from "../errors.js";
import { ACTIVATION_SUFFIX } from "../functions/protocol.js";
import { type NodeMessage, type RegisterResponse, type Task, WorkerService } from "../gen/orbit/worker/v1/worker_pb.js";
import { CLEANUP_MS } from "../task.js";
import { TokenSource } from "../token.js";
import { version } from "../version.js";
import { within } from "../wait.js";
import { Batch } from "./batch.js";
import { FunctionUpdates } from "./function-updates.js";
import { HeldTasks } from "./held-tasks.js";
import { LastOutput } from "./last-output.js";
import type { Command, Emit, SessionConfig } from "./messages.js";
import { RemoteToken } from "./remote-token.js";
import { loadSessionId, saveSessionId } from "./session-file.js";
import { Stream, type StreamListener } from "./stream.js";
import { UnaryCalls } from "./unary.js";
import { watchTurns } from "./watchdog.js";

/** A stream that lasts this long resets the backoff. */
const STABLE_MS = 30_000;
const CHECKPOINT_TIMEOUT_MS = 2_000;
const UNREGISTER_TIMEOUT_MS = 5_000;
/** Time to report a function that blocks the worker. */
const STUCK_GRACE_MS = 5_000;
const REFUSALS = new Set(["INVALID_REQUEST", "RESERVED_TASK", "UNAUTHENTICATED", "FORBIDDEN"]);

/** A worker session across streams: registration, reconnects, slots and shutdown. */
export class Session implements StreamListener {
  readonly #held: HeldTasks;
  readonly #functions: FunctionUpdates;
  readonly #tokens: TokenSource;
  readonly #remoteToken: RemoteToken;
  /** Resolves when the session has stopped and its last handler has returned. */
  readonly #idle = Promise.withResolvers<void>();
  /** The first refusal for a bad token since the last welcome. Only a different token is worth another hello. */
  #rejected?: { token?: string; message: string };
  #state: "running" | "stopping" | "stopped" = "running";
  #id?: string;
  /** The stream in use. After a drain, it stays in use until another stream is welcomed. */
  #active?: Stream;
  /** The stream that awaits its welcome. */
  #pending?: Stream;
  #lastAddress?: string;
  #nextAddress: number;
  #retries = 0;
  /** A connection attempt is waiting for its backoff or its token. */
  #connecting = true;
  #reconnectTimer?: NodeJS.Timeout;
  #graceTimer?: NodeJS.Timeout;
  #flushRequested = false;
  #extraOffers = 0;
  /** The reason for a shutdown that the watchdog has started. */
  #stuckMessage?: string;

  constructor(
    private readonly config: SessionConfig,
    private readonly emit: Emit,
  ) {
    this.#held = new HeldTasks(emit, () => this.#requestFlush());
    this.#functions = new FunctionUpdates(this.#held, emit, () => this.#requestFlush());
    if (config.watchdog) watchTurns(config.watchdog, (activation) => this.#onStuck(activation));
    this.#id = config.sessionFile ? loadSessionId(config.sessionFile) : undefined;
    this.#nextAddress = randomInt(config.addresses.length);
    this.#remoteToken = new RemoteToken(emit);
    this.#tokens = new TokenSource(config.remoteToken ? { token: () => this.#remoteToken.read() } : config.connection);
    this.#tokens.check();
    // Unusable TLS credentials end the thread here instead of failing every attempt to connect.
    new Channel(config.addresses[0]!, config.connection.tls).close();
    void this.#connect();
  }

  handle(command: Command): void {
    if (command.type === "result") this.#held.finish(command.token, command.outcome);
    else if (command.type === "heartbeat") this.#held.heartbeat(command.token, command.details);
    else if (command.type === "update") this.#functions.send(command.request);
    else if (command.type === "occupy") this.#held.occupy(command.token, command.slots);
    else if (command.type === "extraOffers") this.#setExtraOffers(command.slots);
    else if (command.type === "release") this.#held.release(command.token);
    else if (command.type === "token") this.#remoteToken.onReply(command);
    else if (this.#state === "running") {
      this.#state = "stopping";
      this.#log("info", `stopping; unfinished tasks: ${this.#held.size}`);
      this.#graceTimer = setTimeout(() => void this.#shutDown(), command.graceMs);
      this.#requestFlush();
    }
    if (this.#state === "stopped" && this.#held.running === 0) this.#idle.resolve();
  }

  /** Clears the timers that would keep the process alive. A thread is terminated instead. */
  close(): void {
    this.#disconnect();
    clearTimeout(this.#graceTimer);
    for (const token of this.tokens()) this.#held.release(token);
  }

  tokens(): string[] {
    return this.#held.tokens();
  }

  onMessage(stream: Stream, message: NodeMessage): void {
    if (message.welcome && stream === this.#pending) this.#onWelcome(stream, message.welcome);
    if (stream !== this.#active) return;
    if (message.warning) this.#log("warn", `the node warns: ${message.warning}`);
    for (const task of message.tasks) this.#onTask(stream, task);
    this.#functions.receive(message.functionResponses);
    for (const token of message.cancel) this.#held.cancel(token);
    for (const ack of message.acks) this.#held.acknowledge(ack);
    if (message.drain && !stream.draining) {
      stream.draining = true;
      this.#log("info", `${stream.address} is draining`);
      this.#reconnect(stream);
    }
    this.#requestFlush();
  }

  onEnd(stream: Stream, code: string, message: string): void {
    const refused = stream === this.#pending && REFUSALS.has(code);
    // The session file may come from another worker or cluster.
    const storedId = this.#id !== undefined && !this.#lastAddress;
    if (refused && code === "UNAUTHENTICATED") {
      if (this.#rejected) return void this.#refuse(code, message);
      this.#rejected = { token: stream.token, message };
      this.#remoteToken.invalidate(stream.token);
    } else if (refused && !storedId) return void this.#refuse(code, message);
    else if (refused || (code === "UNKNOWN_SESSION" && !stream.draining)) this.#id = undefined;
    if (stream === this.#pending) this.#pending = undefined;
    else this.#active = undefined;
    this.#log("info", `no connection to ${stream.address}: ${code}: ${message}`);
    this.#reconnect(stream);
    this.#requestFlush();
  }

  async #connect(): Promise<void> {
    try {
      const token = await this.#tokens.read().finally(() => (this.#connecting = false));
      if (this.#state === "stopped") return;
      const rejected = this.#rejected;
      if (rejected && rejected.token === token) await this.#refuse("UNAUTHENTICATED", rejected.message);
      else this.#sendHello(token);
    } catch (error) {
      this.#log("warn", `cannot connect: ${messageOf(error)}`);
      this.#reconnect();
    }
  }

  #sendHello(token?: string): void {
    const { addresses, connection, id, contracts, slots } = this.config;
    const next = (): string => addresses[this.#nextAddress++ % addresses.length]!;
    let address = next();
    // Skips a draining node, unless it is the only address, which may be a load balancer.
    if (address === this.#active?.address) address = next();
    const worker = { workerId: id, runtime: "typescript", sdk: `orbit-sdk-typescript/${version}`, contracts, slots };
    this.#pending = new Stream(address, connection.tls, token, this);
    this.#pending.send({ hello: { ...worker, tokens: this.tokens(), workerSessionId: this.#id } });
  }

  #reconnect(previous?: Stream): void {
    if (this.#pending || this.#connecting || this.#state === "stopped") return;
    if (previous && performance.now() - previous.openedAt >= STABLE_MS) this.#retries = 0;
    this.#connecting = true;
    this.#reconnectTimer = setTimeout(() => void this.#connect(), backoffMs(this.#retries++));
  }

  #onWelcome(stream: Stream, welcome: RegisterResponse): void {
    if (!welcome.accepted) {
      return void this.#refuse("FORBIDDEN", ["the worker was refused", ...welcome.warnings].join("; "));
    }
    this.#rejected = undefined;
    const reconnect = this.#lastAddress !== undefined;
    this.#active?.close();
    this.#active = stream;
    this.#pending = undefined;
    this.#lastAddress = stream.address;
    if (this.#id !== welcome.workerSessionId) this.#saveId(welcome.workerSessionId);
    this.#held.resendAll();
    this.#functions.resendAll();
    if (!reconnect) for (const warning of welcome.warnings) this.#log("warn", warning);
    this.emit({ type: "connected", address: stream.address, reconnect });
  }

  #onTask(stream: Stream, task: Task): void {
    // Functions may have taken the slot since it was offered. The task then waits in the runner.
    const hasSlot = this.#freeSlots() > 0 || (stream.offered > 0 && this.#acceptsTasks());
    stream.offered = Math.max(0, stream.offered - 1);
    if (!this.#held.has(task.token)) {
      // Without a receipt, the node requeues the task.
      if (!hasSlot) return;
      if (task.taskName.endsWith(ACTIVATION_SUFFIX)) this.#functions.activate(task, stream.limits);
      else this.#held.start(task);
    }
    stream.receipts.push(task.token);
  }

  /** Suspends a function that blocks the application's thread, and gives all other work back. */
  #onStuck(activation: number): void {
    const { token = "", name = "a function" } = this.#held.activation(activation) ?? {};
    const errorMessage =
      `${name} ran for ${this.config.watchdog?.maxTurnMs} ms without waiting for a step; ` +
      "fix the loop or move the work into a step, and restart the worker";
    this.#stuckMessage = errorMessage;
    // The logger and the console both need the blocked thread.
    attempt(() => writeSync(2, `WARN orbit: ${errorMessage}\n`));
    const last = new LastOutput(this.config.watchdog!.lastOutput).read();
    this.#held.finish(last.token, { output: last.output });
    this.#held.finish(token, { errorCode: "FUNCTION_INVALID", errorMessage, retryable: false, unknown: false });
    this.handle({ type: "stop", graceMs: STUCK_GRACE_MS });
  }

  /** A task could take such an offer, and time out while it waits for a real slot. */
  #setExtraOffers(slots: number): void {
    if (this.config.contracts.every(({ taskName }) => taskName.endsWith(ACTIVATION_SUFFIX))) this.#extraOffers = slots;
  }

  #acceptsTasks(): boolean {
    // A task accepted now would be missing from the tokens of a pending hello.
    return this.#state === "running" && !this.#pending;
  }

  #freeSlots(): number {
    return this.#acceptsTasks() ? this.config.slots + this.#extraOffers - this.#held.occupiedSlots : 0;
  }

  #requestFlush(): void {
    if (!this.#flushRequested) setImmediate(() => this.#flush());
    this.#flushRequested = true;
  }

  #flush(): void {
    this.#flushRequested = false;
    if (this.#state === "stopping" && this.#held.size === 0) void this.#shutDown();
    const stream = this.#active;
    if (!stream) return;
    const batch = new Batch(stream.limits);
    const slots = Math.max(0, this.#freeSlots() - stream.offered);
    stream.offered += slots;
    batch.slots(slots);
    for (const token of stream.receipts.splice(0)) batch.receipt(token);
    this.#held.drainInto(batch);
    this.#functions.drainInto(batch);
    for (const message of batch.messages) stream.send(message);
  }

  async #shutDown(): Promise<void> {
    if (this.#state === "stopped") return;
    // Disconnecting first keeps the cancelled tasks unreported, so they return with the same attempt number.
    this.#disconnect();
    if (this.#held.size > 0) this.#log("warn", `the grace period ended; abandoned tasks: ${this.#held.size}`);
    await this.#cancelHandlers();
    if (this.#id && this.#lastAddress) await this.#unregister(this.#id, this.#lastAddress);
    const message = this.#stuckMessage;
    this.emit(message ? { type: "refused", code: "FUNCTION_INVALID", message } : { type: "stopped" });
  }

  async #cancelHandlers(): Promise<void> {
    for (const token of this.tokens()) this.emit({ type: "cancel", token, reason: "shutdown" });
    if (this.#held.running > 0) await within(CLEANUP_MS, this.#idle.promise);
  }

  /** Saves the checkpoints first, because unregistering redelivers the tasks. */
  async #unregister(workerSessionId: string, lastAddress: string): Promise<void> {
    const { taskHeartbeat, unregister } = WorkerService.method;
    const calls = new UnaryCalls({
      addresses: new Set([lastAddress, ...this.config.addresses]),
      tls: this.config.connection.tls,
      tokens: this.#tokens,
      log: (message) => this.#log("info", message),
    });
    await Promise.all(this.#held.checkpoints().map((beat) => calls.send(taskHeartbeat, beat, CHECKPOINT_TIMEOUT_MS)));
    if (await calls.send(unregister, { workerSessionId }, UNREGISTER_TIMEOUT_MS)) this.#saveId("");
    calls.close();
  }

  async #refuse(code: string, message: string): Promise<void> {
    this.#disconnect();
    await this.#cancelHandlers();
    this.emit({ type: "refused", code, message });
  }

  #disconnect(): void {
    this.#state = "stopped";
    clearTimeout(this.#reconnectTimer);
    this.#active?.close();
    this.#pending?.close();
    this.#active = this.#pending = undefined;
  }

  #saveId(id: string): void {
    this.#id = id;
    if (this.config.sessionFile) saveSessionId(this.config.sessionFile, id, (message) => this.#log("warn", message));
  }

  #log(level: "info" | "warn", message: string): void {
    this.emit({ type: "log", level, message });
  }
}
