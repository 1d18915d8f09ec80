import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";
import type { FunctionReplayed } from "../options.js";
import { type Outcome, sdkFailure } from "../outcome.js";
import type { Runner } from "../runner.js";
import { LastOutput } from "../session/last-output.js";
import type { Command } from "../session/messages.js";
import type { CancelReason } from "../task.js";
import { Activation } from "./activation.js";
import { BodyTimes } from "./body-times.js";
import type { FunctionDefinition } from "./definition.js";
import { Handovers } from "./handover.js";
import type { ActivationTask, UpdateRequest, UpdateResponse } from "./protocol.js";
import type { ReplayOptions } from "./replay-options.js";
import { Scheduler } from "./scheduler.js";
import type { Step } from "./step.js";

const SWEEP_MS = 1_000;
/** Keeps the open polls within the limit of a stream. */
const MAX_HELD = 15_000;
const PREFETCHES_PER_SLOT = 8;

interface HostOptions extends ReplayOptions {
  /** Keyed by `name()@version`. */
  functions: ReadonlyMap<string, FunctionDefinition>;
  slots: number;
  maxIdleFunctions: number;
  progress: Int32Array;
  lastOutput: SharedArrayBuffer;
  runner: Runner;
  onReplay: (replay: FunctionReplayed) => void;
  post: (commands: Command[]) => void;
}

/**
 * The activations of a worker. It shares the slots among them, parks idle ones and batches their commands.
 *
 * An update reserves slots for the inline steps that it asks for. With quick bodies, the slots would then mostly wait
 * for commits. Such a function *prefetches* its next step instead, and the body waits here for an unreserved slot.
 */
export class FunctionHost {
  isStopping = false;
  readonly lastOutput: LastOutput;
  readonly handovers = new Handovers();
  /** Keyed by the tokens of activations and of running inline steps. */
  readonly #owners = new Map<string, Activation>();
  readonly #requests = new Map<number, [Activation, UpdateRequest]>();
  /** The time since which each is idle, oldest first. */
  readonly #idle = new Map<Activation, number>();
  readonly #slotWaiters = new Set<Activation>();
  readonly #bodyTimes = new BodyTimes();
  /** Prefetched bodies that wait for a slot, by token. */
  readonly #backlog = new Map<string, { start: () => void; finish: (outcome: Outcome) => void }>();
  readonly #commands: Command[] = [];
  readonly #scheduler: Scheduler;
  readonly #timer = setInterval(() => this.#parkIdle(), SWEEP_MS).unref();
  #reservedSlots = 0;
  #prefetches = 0;
  #extraOffers = 0;
  #lastRequestId = 0;

  constructor(readonly options: HostOptions) {
    this.lastOutput = new LastOutput(options.lastOutput);
    options.runner.onSlotFree = () => this.#wakeSlotWaiters();
    options.runner.onOverdue = (token) => {
      this.#owners.get(token)?.onOverdue(token);
      if (this.isStalled) for (const activation of this.#slotWaiters) this.wake(activation);
    };
    this.#scheduler = new Scheduler(options.progress, () => {
      this.#updateOffer();
      if (this.#commands.length > 0) options.post(this.#commands.splice(0));
      this.#wakeSlotWaiters();
      this.#parkIdle();
    });
  }

  /** If true, waiting functions that cannot park keep their slots, so that no more arrive. */
  get isFull(): boolean {
    return this.#owners.size > MAX_HELD;
  }

  get isStalled(): boolean {
    return this.options.runner.isStalled;
  }

  receive(activations: ActivationTask[], responses: UpdateResponse[]): void {
    for (const response of responses) {
      const [activation, request] = this.#requests.get(response.id)!;
      this.#requests.delete(response.id);
      if (request.isPrefetch) this.#prefetches--;
      else if (request.waitMs === 0) this.#reservedSlots -= request.freeSlots;
      activation.onResponse(request, response);
    }
    this.#startBacklog();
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
    this.#backlog.get(token)?.finish({ ...sdkFailure("STOPPED", "the step had not started"), unknown: false });
    this.#backlog.delete(token);
  }

  announceShutdown(): void {
    this.isStopping = true;
    for (const activation of this.#owners.values()) this.wake(activation);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#backlog.clear();
    for (const activation of this.#owners.values()) activation.abandon();
  }

  wake(activation: Activation): void {
    this.#scheduler.wake(activation);
  }

  /** Queues a command until the end of the scheduler's next slice. */
  send(command: Command): void {
    this.#commands.push(command);
  }

  /** Numbers and sends a request. Unless it waits or prefetches, its slots are reserved until the response. */
  request(activation: Activation, request: UpdateRequest): UpdateRequest {
    request.id = ++this.#lastRequestId;
    if (request.isPrefetch) this.#prefetches++;
    else if (request.waitMs === 0) this.#reservedSlots += request.freeSlots;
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

  mayPrefetch({ definition }: Activation): boolean {
    // The backlog goes first, so it must run empty for the waiters.
    if (this.#backlog.size > 0 && this.#slotWaiters.size > 0) return false;
    const hasRoom = this.#prefetches + this.#backlog.size < PREFETCHES_PER_SLOT * this.options.slots;
    return hasRoom && !this.isFull && this.#bodyTimes.areQuick(definition);
  }

  runBody(
    owner: Activation,
    request: UpdateRequest,
    task: Omit<Task, "input">,
    inline: NonNullable<Step["inline"]>,
    onOutcome: (outcome: Outcome) => void,
  ): void {
    const definition = { name: task.taskName, version: task.contractVersion, handler: inline.body };
    this.#owners.set(task.token, owner);
    const finish = (outcome: Outcome): void => {
      this.#owners.delete(task.token);
      onOutcome(outcome);
      this.wake(owner);
    };
    const start = (): void => {
      const startedAt = performance.now();
      void this.options.runner.run(Object.assign(task, { input: Buffer.from(inline.input) }), definition, (outcome) => {
        owner.slowestBodyMs = Math.max(owner.slowestBodyMs ?? 0, performance.now() - startedAt);
        finish(outcome);
      });
    };
    if (request.isPrefetch) this.#backlog.set(task.token, { start, finish });
    else start();
  }

  markIdle(activation: Activation): void {
    if (!this.#idle.has(activation)) this.#idle.set(activation, performance.now());
  }

  markBusy(activation: Activation): void {
    this.#idle.delete(activation);
  }

  remove(activation: Activation): void {
    const { task, definition, slowestBodyMs } = activation;
    if (this.#owners.delete(task.token) && slowestBodyMs !== undefined)
      this.#bodyTimes.record(definition, slowestBodyMs);
    this.#idle.delete(activation);
    this.#slotWaiters.delete(activation);
  }

  #freeSlots(): number {
    return Math.max(0, this.options.runner.freeSlots - this.#reservedSlots);
  }

  /** A start that finds an offered slot saves a commit. An offer cannot be withdrawn, so it follows the demand. */
  #updateOffer(): void {
    const demand = this.#slotWaiters.size > 0 ? 0 : this.#prefetches - this.#backlog.size;
    const slots =
      demand > 0 && this.#bodyTimes.areAllQuick ? Math.min(2 * demand, PREFETCHES_PER_SLOT * this.options.slots) : 0;
    if (slots !== this.#extraOffers) this.send({ type: "extraOffers", slots });
    this.#extraOffers = slots;
  }

  #startBacklog(): void {
    for (const [token, { start }] of this.#backlog) {
      if (this.#freeSlots() === 0) return;
      this.#backlog.delete(token);
      start();
    }
  }

  #wakeSlotWaiters(): void {
    this.#startBacklog();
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
