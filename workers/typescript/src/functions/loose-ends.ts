// Work that a function's code has begun but does not await, and failures that it does not handle.
import { Failure } from "../errors.js";
import { scope } from "../scope.js";
import { declaredFailure } from "../thrown.js";
import { runningWork } from "./beneficiaries.js";
import { StepFailed } from "./context.js";
import { EFFECTS } from "./finished-blocks.js";
import { BLOCKS, nameOf } from "./journal.js";
import { areLosersKnown } from "./native-races.js";
import { runningStrand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import { whenHandled } from "./rejections.js";
import type { Replay } from "./replay.js";
import { sourceLine } from "./source-line.js";
import { hash } from "./spec.js";
import type { Step, WaitChain } from "./step.js";

/** A wait has no effect, and the other two have had theirs when they are added. */
const NEED_NO_RESULT = ["await", "publish", "attributes", "reply"];
const WAITS = ["await", "sleep", "sleep_until"];
/** The name of the step that shows an unhandled failure as a problem. */
const MARKER = "unhandled_failure";
const MARKER_SPEC = { kind: "inline", suspend: true };

interface Unhandled {
  block: Step;
  code: string;
  message: string;
  /** The key of the failed step, if there is one. */
  origin?: string;
  isHandled: () => boolean;
}

export class LooseEnds {
  readonly #failures = new Set<Unhandled>();
  /** The number of unhandled promises with each error. */
  readonly #rejections = new WeakMap<object, number>();
  /** The open markers, by key. */
  readonly #markers = new Map<string, Step>();
  /** The waits whose results have led to the current turn. */
  #waits?: WaitChain;

  constructor(private readonly replay: Replay) {}

  /** Refuses the return of a block that would stop a step which the code has neither awaited nor given up. */
  onReturn(block: Step): void {
    const { replay } = this;
    // The node has ended it already, as for the loser of a race. A replay skips this code.
    if (block.isPast || block.chain().some((it) => it.hasResult)) return;
    block.returnTurn = replay.turn;
    block.returningCode = runningStrand()?.lineage();
    for (const step of block.block?.open ?? []) {
      if (replay.listeners.isBusy(step, block)) continue;
      const isPolling = isOfPoll(step.sleepBeforeLock, block);
      const isForgotten = !step.isAwaited && step.turn === replay.turn && !isPolling;
      if (isForgotten && [...EFFECTS, "reply"].includes(step.spec.kind)) {
        return replay.invalid(`${step.toString()} was never awaited, so it would not run; await or cancel it`);
      }
      const lost = this.#unfinished(step, step);
      if (!lost || (step.isAwaited && step.work?.servesLoser)) continue;
      const isInBackground = isPolling || (step.turn < replay.turn && this.#isOfListener(step));
      if (!isInBackground) return replay.invalid(notAwaited(lost.toString()));
      replay.warn(`${lost.toString()} is still open when ${block.key} ends, so it is stopped`);
    }
  }

  /** Refuses a step that the code begins just after its block has returned. */
  onIgnoredRequest(name: string, kindIn: (block: Step) => string | undefined): void {
    const { replay } = this;
    const block = scope.getStore()?.code?.step;
    if (replay.failure || !replay.isInTurn || block?.returnTurn !== replay.turn) return;
    if (runningWork()?.servesLoser || isOfPoll(replay.listeners.sleepBeforeLock(), block)) return;
    if (![...EFFECTS, "scope"].includes(kindIn(block) ?? "")) return;
    replay.invalid(notAwaited(`${block.key}.${name} at ${sourceLine()}`));
  }

  onRequest(step: Step): void {
    step.earlierWaits = this.#waits;
    step.sleepBeforeLock = this.replay.listeners.sleepBeforeLock();
    if (!WAITS.includes(step.spec.kind)) return;
    for (let it: Step | undefined = step; it && !it.hasWaited; it = it.parent) it.hasWaited = true;
  }

  onDelivery(step: Step, { error }: StepRecord): void {
    this.#waits = step.hasWaited ? { previous: step.earlierWaits } : step.earlierWaits;
    if (!error || step.isAwaited || ![...EFFECTS, ...BLOCKS].includes(step.spec.kind)) return;
    this.#failures.add({ ...error, block: step.parent!, origin: step.key, isHandled: () => step.isAwaited });
  }

  /** Notes a promise that was rejected with a failure. The code may still await it in a later turn. */
  onRejection(block: Step, error: object): void {
    const { code, message } = declaredFailure(error)!;
    if (code === "STEP_CANCELLED") return;
    const count = (change: number): number => {
      this.#rejections.set(error, (this.#rejections.get(error) ?? 0) + change);
      return this.#rejections.get(error)!;
    };
    whenHandled(error, () => count(-1));
    const origin = error instanceof StepFailed ? error.step : undefined;
    if (count(1) === 1) this.#failures.add({ block, code, message, origin, isHandled: () => count(0) <= 0 });
  }

  /** Call it when the code is blocked, and Node.js has reported the rejections. */
  review(): void {
    const { replay } = this;
    const isStuck = !replay.hasEnded && replay.open.waiting <= this.#markers.size;
    for (const failure of this.#failures) {
      const { block } = failure;
      if (failure.isHandled() || block.isPast || (!block.block && !block.returnTurn)) this.#failures.delete(failure);
      else if (block.returnTurn || isStuck) return replay.invalid(`${describe(failure)}; await it or catch it`);
    }
    // A test runs no bodies, and lists no problems.
    if (!replay.hasEnded && !replay.options.sendsInlineInputs) this.#updateMarkers();
  }

  /**
   * A return stops background code at a wait. So it also stops it between two waits, or timing would decide.
   * A wait is in the background if the returning code has not passed it.
   */
  #isOfListener({ hasWaited, earlierWaits }: Step): boolean {
    let passed = this.#waits;
    while (passed && passed !== earlierWaits) passed = passed.previous;
    return hasWaited || passed !== earlierWaits;
  }

  /** Finds a step that would lose its effect. `top` is the direct step of the returning block around it. */
  #unfinished(step: Step, top: Step): Step | undefined {
    const { kind } = step.spec;
    if (step.isCancelled || step.isLoser || NEED_NO_RESULT.includes(kind) || this.#markers.has(step.key))
      return undefined;
    if (step.block) return [...step.block.open].map((inner) => this.#unfinished(inner, top)).find(Boolean);
    const isUnrecorded = step.turn === this.replay.turn;
    if (EFFECTS.includes(kind) || step.hasEffects) {
      const knowsLosers = areLosersKnown() && this.replay.options.guards !== "off";
      return isUnrecorded || knowsLosers || !top.isAwaited ? step : undefined;
    }
    // A listener may begin its next round with a timer.
    return isUnrecorded && top.turn === step.turn && /@(1|k\w+)$/.test(top.key) ? step : undefined;
  }

  /** The node lists a suspended step as a problem, while the rest of the function goes on. */
  #updateMarkers(): void {
    const { replay } = this;
    const wanted = new Map(
      [...this.#failures].map((it) => [`${replay.root.key}.${MARKER}@u${hash(describe(it))}`, it]),
    );
    for (const [key, { seq }] of replay.journal.ownSteps) {
      if (!seq && nameOf(key) === MARKER && !this.#markers.has(key)) this.#addMarker(key, wanted.get(key));
    }
    for (const [key, step] of this.#markers) if (!wanted.has(key)) replay.stop(step);
    // While an effect is under way, the code may be about to await the failure.
    if (
      wanted.size === 0 ||
      replay.open.some((step) => EFFECTS.includes(step.spec.kind) && !this.#markers.has(step.key))
    )
      return;
    for (const [key, failure] of wanted) if (!replay.journal.ownSteps.has(key)) this.#addMarker(key, failure);
  }

  #addMarker(key: string, failure?: Unhandled): void {
    const { replay } = this;
    const body = (): void => {
      if (failure) throw new Failure(failure.code, { message: describe(failure), retryable: false });
    };
    const step = replay.requestOwn(key, { spec: { ...MARKER_SPEC }, inline: { body, input: "null" } });
    replay.journal.ownSteps.set(key, { step: key, seq: 0 });
    this.#markers.set(key, step);
    step.onResult = (result) => {
      replay.journal.ownSteps.set(key, result);
      this.#markers.delete(key);
    };
  }
}

/**
 * True if background code of the block has slept here, and still runs. A handler can end the block and pass its lock
 * to such a poll in one turn. The return stops a poll before and after that turn, so it also does in it.
 */
function isOfPoll(sleep: Step | undefined, block: Step): boolean {
  if (sleep?.parent !== block || !sleep.strand) return false;
  const sleepers = sleep.strand.lineage().filter((it) => !it.isSettled && !it.isMain);
  return sleepers.some((it) => !block.returningCode?.includes(it));
}

function notAwaited(step: string): string {
  return `${step} is not awaited, so it would not finish; await or cancel it`;
}

function describe({ code, message, origin, block }: Unhandled): string {
  return `the code never handles the failure ${code} ${origin ? `of ${origin}` : `in ${block.key}`}: ${message}`;
}
