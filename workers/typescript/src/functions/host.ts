import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";
import { type Outcome, sdkFailure } from "../outcome.js";
import type { Runner } from "../runner.js";
import { LastOutput } from "../session/last-output.js";
import type { Command } from "../session/messages.js";
import type { CancelReason } from "../task.js";
import { Activation } from "./activation.js";
import type { FunctionDefinition } from "./definition.js";
import type { ActivationTask, UpdateRequest, UpdateResponse } from "./protocol.js";
import type { ReplayOptions } from "./replay.js";
import { Scheduler } from "./scheduler.js";
import type { Step } from "./step.js";

const SWEEP_MS = 1_000;
/** Keeps the open polls within the limit of a stream. */
const MAX_HELD = 15_000;

interface HostOptions extends ReplayOptions {
  /** Keyed by `name()@version`. */
  functions: ReadonlyMap<string, FunctionDefinition>;
  maxIdleFunctions: number;
  progress: Int32Array;
  lastOutput: SharedArrayBuffer;
  runner: Runner;
  post: (commands: Command[]) => void;
}

/** The activations of a worker. It shares the slots among them, parks idle ones and batches their commands. */
export class FunctionHost {
  isStopping = false;
  readonly lastOutput: LastOutput;
  /** Keyed by the tokens of activations and of running inline steps. */
  readonly #owners = new Map<string, Activation>();
  readonly #requests = new Map<number, [Activation, UpdateRequest]>();
  /** The time since which each is idle, oldest first. */
  readonly #idle = new Map<Activation, number>();
  readonly #slotWaiters = new Set<Activation>();
  readonly #commands: Command[] = [];
  readonly #scheduler: Scheduler;
  readonly #timer = setInterval(() => this.#parkIdle(), SWEEP_MS).unref();
  #reservedSlots = 0;
  #lastRequestId = 0;

  constructor(readonly options: HostOptions) {
    this.lastOutput = new LastOutput(options.lastOutput);
    options.runner.onSlotFree = () => this.#wakeSlotWaiters();
    this.#scheduler = new Scheduler(options.progress, () => {
      if (this.#commands.length > 0) options.post(this.#commands.splice(0));
      this.#wakeSlotWaiters();
      this.#parkIdle();
    });
  }

  /** If true, waiting functions that cannot park keep their slots, so that no more arrive. */
  get isFull(): boolean {
    return this.#owners.size > MAX_HELD;
  }

  receive(activations: ActivationTask[], responses: UpdateResponse[]): void {
    for (const response of responses) {
      const [activation, request] = this.#requests.get(response.id)!;
      this.#requests.delete(response.id);
      if (request.waitMs === 0) this.#reservedSlots -= request.freeSlots;
      activation.onResponse(request, response);
    }
    for (const task of activations) {
      const { token, contract } = task;
      const definition = this.options.functions.get(contract);
      if (definition) this.#owners.set(token, new Activation(this, definition, task));
      else this.options.post([{ type: "result", token, outcome: sdkFailure("NO_HANDLER", `no code for ${contract}`) }]);
    }
  }

  cancel(token: string, reason: CancelReason): void {
    if (reason === "shutdown") this.#owners.get(token)?.abandon();
    else this.#owners.get(token)?.onCancel(token);
  }

  announceShutdown(): void {
    this.isStopping = true;
    for (const activation of this.#owners.values()) this.wake(activation);
  }

  close(): void {
    clearInterval(this.#timer);
    for (const activation of this.#owners.values()) activation.abandon();
  }

  wake(activation: Activation): void {
    this.#scheduler.wake(activation);
  }

  /** Queues a command until the end of the scheduler's next slice. */
  send(command: Command): void {
    this.#commands.push(command);
  }

  /** Numbers and sends a request. Unless it waits, its slots are reserved until the response. */
  request(activation: Activation, request: UpdateRequest): UpdateRequest {
    request.id = ++this.#lastRequestId;
    if (request.waitMs === 0) this.#reservedSlots += request.freeSlots;
    this.#requests.set(request.id, [activation, request]);
    this.send({ type: "update", request });
    return request;
  }

  /** The slots that an activation may ask for. If there are none, it is woken when one is free. */
  grantSlots(activation: Activation, wanted: number): number {
    const granted = Math.min(wanted, this.#freeSlots());
    if (wanted > 0 && granted === 0) this.#slotWaiters.add(activation);
    return granted;
  }

  runBody(
    owner: Activation,
    task: Omit<Task, "input">,
    inline: NonNullable<Step["inline"]>,
    onOutcome: (outcome: Outcome) => void,
  ): void {
    const definition = { name: task.taskName, version: task.contractVersion, handler: inline.body };
    this.#owners.set(task.token, owner);
    void this.options.runner.run(Object.assign(task, { input: Buffer.from(inline.input) }), definition, (outcome) => {
      this.#owners.delete(task.token);
      onOutcome(outcome);
      this.wake(owner);
    });
  }

  markIdle(activation: Activation): void {
    if (!this.#idle.has(activation)) this.#idle.set(activation, performance.now());
  }

  markBusy(activation: Activation): void {
    this.#idle.delete(activation);
  }

  remove(activation: Activation): void {
    this.#owners.delete(activation.task.token);
    this.#idle.delete(activation);
    this.#slotWaiters.delete(activation);
  }

  #freeSlots(): number {
    return Math.max(0, this.options.runner.freeSlots - this.#reservedSlots);
  }

  #wakeSlotWaiters(): void {
    let free = this.#freeSlots();
    for (const activation of this.#slotWaiters) {
      if (free-- === 0) return;
      this.#slotWaiters.delete(activation);
      this.wake(activation);
    }
  }

  #parkIdle(): void {
    const { maxIdleFunctions, parkAfterMs } = this.options;
    for (const [activation, since] of this.#idle) {
      if (this.#idle.size <= maxIdleFunctions && performance.now() - since < parkAfterMs) return;
      this.#idle.delete(activation);
      activation.park();
    }
  }
}
