import { backoffMs } from "../backoff.js";
import type { Ack, Task } from "../gen/orbit/worker/v1/worker_pb.js";
import { encode } from "../json.js";
import { MAX_TIMER_MS } from "../options.js";
import { type Outcome, sdkFailure } from "../outcome.js";
import type { Batch } from "./batch.js";
import type { Emit } from "./messages.js";

export const RETRYABLE_ACKS = new Set(["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN"]);
const OUTPUT_REFUSALS = new Set(["PAYLOAD_TOO_LARGE", "OUTPUT_CONTRACT_VIOLATION"]);
const MAX_THROTTLE_MS = 1_000;
/** The node's timer starts earlier than ours, so its cancel can arrive just before the local timeout. */
const TIMEOUT_SLACK_MS = 250;

interface HeldTask {
  readonly token: string;
  readonly name: string;
  readonly origin: string;
  readonly throttleMs: number;
  readonly timeoutAt: number;
  readonly activationId?: number;
  /** Slots of the stream that it occupies until it has an outcome. */
  slots: number;
  outcome?: Outcome;
  /** The outcome is a substitute for one that the node could not parse. */
  replaced?: boolean;
  retries: number;
  /** The last logged reason for resending the result. */
  delayReason?: string;
  /** The timeout while the task runs, and then the pause before a resend. */
  timer?: NodeJS.Timeout;
  heartbeat?: { details?: Uint8Array; sentAt: number; timer?: NodeJS.Timeout };
}

/** Tasks from their arrival until their result is acknowledged. They outlive any stream. */
export class HeldTasks {
  readonly #tasks = new Map<string, HeldTask>();
  /** Tasks with a heartbeat or result to send. */
  readonly #due = new Set<HeldTask>();
  running = 0;
  occupiedSlots = 0;

  constructor(
    private readonly emit: Emit,
    private readonly requestFlush: () => void,
  ) {}

  get size(): number {
    return this.#tasks.size;
  }

  tokens(): string[] {
    return [...this.#tasks.keys()];
  }

  has(token: string): boolean {
    return this.#tasks.has(token);
  }

  activation(id: number): { token: string; name: string } | undefined {
    return [...this.#tasks.values()].find((held) => held.activationId === id);
  }

  hold(task: Task, slots: number, activationId?: number): void {
    const { token, timeoutMs, taskName: name } = task;
    const origin = `execution ${task.executionId}, step ${task.stepId}`;
    const throttleMs = Math.min(MAX_THROTTLE_MS, Number(task.heartbeatTimeoutMs ?? Infinity) / 4);
    const timeoutAt = performance.now() + Number(timeoutMs ?? Infinity);
    const held: HeldTask = { token, name, origin, throttleMs, timeoutAt, activationId, slots, retries: 0 };
    this.#tasks.set(token, held);
    this.running++;
    this.occupiedSlots += slots;
    if (timeoutMs !== undefined) this.#timeOutAfter(held, Number(timeoutMs));
  }

  /** Changes the slots of an activation: none while it waits, and one for each running inline step. */
  occupy(token: string, slots: number): void {
    const held = this.#tasks.get(token);
    if (!held || held.outcome) return;
    this.occupiedSlots += slots - held.slots;
    held.slots = slots;
    this.requestFlush();
  }

  /** Forgets a task that an update of a function has ended. */
  release(token: string): void {
    const held = this.#tasks.get(token);
    if (!held || held.outcome) return;
    this.#stop(held);
    this.#tasks.delete(token);
    this.#due.delete(held);
  }

  start(task: Task): void {
    this.hold(task, 1);
    // Posting a view would copy the whole message that it points into.
    const lastHeartbeatDetails = task.lastHeartbeatDetails && new Uint8Array(task.lastHeartbeatDetails);
    this.emit({ type: "task", task: { ...task, input: new Uint8Array(task.input), lastHeartbeatDetails } });
  }

  cancel(token: string): void {
    const held = this.#tasks.get(token);
    if (!held) return;
    const reason = performance.now() >= held.timeoutAt - TIMEOUT_SLACK_MS ? "timeout" : "requested";
    this.emit({ type: "cancel", token, reason });
  }

  /** The newest heartbeat details of each task that has any. */
  checkpoints(): { token: string; details: Uint8Array }[] {
    return [...this.#tasks.values()].flatMap(({ token, heartbeat }) =>
      heartbeat?.details ? [{ token, details: heartbeat.details }] : [],
    );
  }

  heartbeat(token: string, details?: Uint8Array): void {
    const held = this.#tasks.get(token);
    if (!held || held.outcome) return;
    const heartbeat = (held.heartbeat ??= { sentAt: -Infinity });
    heartbeat.details = details ?? heartbeat.details;
    const delayMs = Math.max(0, heartbeat.sentAt + held.throttleMs - performance.now());
    heartbeat.timer ??= setTimeout(() => {
      heartbeat.timer = undefined;
      heartbeat.sentAt = performance.now();
      this.#markDue(held);
    }, delayMs);
  }

  finish(token: string, outcome: Outcome): void {
    const held = this.#tasks.get(token);
    if (!held || held.outcome) return;
    this.#stop(held);
    held.outcome = outcome;
    if ("errorCode" in outcome && outcome.errorCode === "INVALID_OUTPUT") {
      this.#logRefusal(held, `INVALID_OUTPUT: ${outcome.errorMessage}`);
    }
    this.#markDue(held);
  }

  acknowledge({ token, accepted, errorCode, reason = "" }: Ack): void {
    const held = this.#tasks.get(token);
    if (!held?.outcome) return;
    clearTimeout(held.timer);
    if (errorCode && RETRYABLE_ACKS.has(errorCode)) {
      if (errorCode === "OVERLOADED" && reason !== held.delayReason) {
        held.delayReason = reason;
        this.emit({ type: "log", level: "warn", message: `resending a result of ${held.name}: ${reason}` });
      }
      held.timer = setTimeout(() => this.#markDue(held), backoffMs(++held.retries));
      return;
    }
    if (OUTPUT_REFUSALS.has(reason)) this.#logRefusal(held, reason);
    else if (!accepted) {
      const message = `the node did not accept a result of ${held.name}: ${reason || errorCode}`;
      this.emit({ type: "log", level: errorCode ? "warn" : "info", message });
    }
    if (errorCode === "INVALID_REQUEST" && !held.replaced) {
      held.replaced = true;
      held.outcome = substitute(held.outcome, reason);
      return this.#markDue(held);
    }
    this.#tasks.delete(token);
    this.#due.delete(held);
  }

  /** Queues everything that the previous stream may have lost. */
  resendAll(): void {
    for (const held of this.#tasks.values()) {
      if (held.outcome) clearTimeout(held.timer);
      this.#markDue(held);
    }
  }

  drainInto(batch: Batch): void {
    for (const held of this.#due) {
      const { token, name, heartbeat, outcome } = held;
      // Only a retry needs the checkpoint.
      const completed = outcome && "output" in outcome;
      if (heartbeat && !completed && !batch.taskHeartbeat(token, heartbeat.details)) {
        heartbeat.details = undefined;
        this.emit({ type: "log", level: "warn", message: `dropped heartbeat details of ${name}: too large` });
      }
      if (outcome) batch.result(token, outcome, (message) => this.#logRefusal(held, `OUTPUT_TOO_LARGE: ${message}`));
    }
    this.#due.clear();
  }

  #logRefusal({ name, origin }: HeldTask, reason: string): void {
    this.emit({ type: "log", level: "warn", message: `the output of ${name} (${origin}) was refused: ${reason}` });
  }

  #stop(held: HeldTask): void {
    clearTimeout(held.timer);
    clearTimeout(held.heartbeat?.timer);
    this.running--;
    this.occupiedSlots -= held.slots;
  }

  #markDue(held: HeldTask): void {
    this.#due.add(held);
    this.requestFlush();
  }

  #timeOutAfter(held: HeldTask, ms: number): void {
    const expire = (): void => {
      if (ms > MAX_TIMER_MS) this.#timeOutAfter(held, ms - MAX_TIMER_MS);
      else this.emit({ type: "cancel", token: held.token, reason: "timeout" });
    };
    held.timer = setTimeout(expire, Math.min(ms, MAX_TIMER_MS));
  }
}

/** A failure that every node accepts. Without a result, the task would run again even after a final failure. */
function substitute(outcome: Outcome, reason: string): Outcome {
  if ("deferred" in outcome) return sdkFailure("NO_COMPLETION_TOKEN", reason);
  if ("output" in outcome) return sdkFailure("INVALID_OUTPUT", reason);
  return { ...outcome, errorCode: "TASK_FAILED", details: encode({ error_code: outcome.errorCode }) };
}
