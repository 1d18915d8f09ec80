// Keeps the losers of native races from taking the signal that a later wait needs.
//
// The later wait replaces that of the loser, which is cancelled. The loser does not notice: it waits anew, in another
// step, if the code awaits it again. The recorded STEP_CANCELLED puts a replay into the same state. `UnusedSignals`
// cancels the waits that are members of a race themselves, and this module those inside helpers and blocks.
import type { Strand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { functionAt, writesOuterVariable } from "./source-text.js";
import type { Step } from "./step.js";

/** The helper that waits for the step, if it has lost a race. */
function helperOf({ strand, listeners }: Step): Strand | undefined {
  const top = listeners === 1 ? strand?.lineage().at(-1) : undefined;
  return top?.loss && top;
}

/** True if the step or its helper has lost a race, and the code does not await it again. */
export function isAbandoned(step: Step): boolean {
  return (step.isLoser && step.listeners === 0) || !!helperOf(step)?.isAbandoned;
}

const isInLoser = (step: Step): boolean => step.chain().some(isAbandoned);

/** The node can stop the branch of a race at any moment, and would then leave an unused signal in it. */
const isInRace = (step: Step): boolean => step.chain().some(({ spec }) => spec.kind === "race");

export class Losers {
  /** A promise or a block has lost a race. */
  exist = false;
  /** The waits whose signal a losing helper has received, each with the turn of that. */
  #taken: { wait: Step; turn: number }[] = [];
  /** The waits in a branch of `ctx.race` that have lost a native race, and then taken a signal. */
  readonly #unread: Step[] = [];
  #replaced: Step[] = [];
  /** The waits whose helper had finished when their signal went back. */
  #finished: Step[] = [];

  constructor(private readonly replay: Replay) {}

  onRequest(): void {
    // The signal has led to a step.
    if (this.#taken.at(-1)?.turn === this.replay.turn) this.#taken.pop();
  }

  /** Takes a result that is due. True if it only says that the wait was replaced. */
  intercepts(step: Step, { error, isRevocable }: StepRecord): boolean {
    if (step.spec.kind !== "await" || step.isCancelled) return false;
    if (isRevocable && step.isLoser && isInRace(step)) this.#unread.push(step);
    if (isRevocable && helperOf(step)?.isAbandoned && !mayStore(step)) {
      this.#taken.push({ wait: step, turn: this.replay.turn });
    }
    step.isReplaced = error?.code === "STEP_CANCELLED" && step.chain().some((it) => it.isLoser || helperOf(it));
    if (step.isReplaced) this.#replaced.push(step);
    return step.isReplaced;
  }

  /** Call it at the end of each turn. */
  resumeAwaited(): void {
    const isLive = (wait: Step): boolean => !!wait.parent!.block && !wait.isCancelled;
    const awaited = this.#finished.find((wait) => !isAbandoned(wait));
    this.#finished = this.#finished.filter(isLive);
    if (awaited) {
      const message = `the code awaits a loser whose ${awaited.toString()} has given its signal back, so it is replayed`;
      return this.replay.onBug(new Error(message));
    }
    const waits = this.#replaced.filter(isLive);
    this.#replaced = waits.filter(isInLoser);
    for (const wait of waits) if (!isInLoser(wait)) this.#waitAgain(wait);
  }

  /** Call it when the replay is complete and the code is blocked. */
  review(): void {
    const { open, outbox, signals } = this.replay;
    for (const wait of this.#unread.splice(0)) signals.revoke(wait, outbox.first);
    if (!this.exist) return;
    const waits = open.filter(({ spec, isStopping }) => spec.kind === "await" && !isStopping);
    const rivals = waits.filter((wait) => wait.listeners > 0 && !isInLoser(wait));
    const rivalOf = ({ spec, turn }: Step): Step | undefined =>
      rivals.find((it) => it.spec.target === spec.target && it.spec.digest === spec.digest && it.turn > turn);
    this.#taken = this.#taken.filter(({ wait }) => isUnused(wait));
    for (const { wait } of this.#taken) {
      if (!rivalOf(wait) && !isInRace(wait)) continue;
      this.#finished.push(wait);
      // In a replay, the helper is still pending.
      wait.parent!.losingPromises++;
      open.add(wait);
      signals.takeBack(wait, outbox.first);
    }
    for (const wait of waits) {
      const rival = !wait.keepsSignal && isInLoser(wait) && rivalOf(wait);
      if (rival) signals.cancel(wait, rival);
    }
  }

  /** Call it before the entry that ends the block. */
  onEnd(block: Step): void {
    for (const { wait } of this.#taken) {
      if (wait.parent === block && !block.isPast && isUnused(wait)) this.replay.signals.takeBack(wait);
    }
  }

  /** The step takes the key of a new one, so that its promise gets the result of that. */
  #waitAgain(wait: Step): void {
    const { replay } = this;
    const next = replay.request(wait.parent!, wait.name!, { spec: { ...wait.spec } }, { key: wait.key });
    const { key, result, isNew, isPast, keepsSignal, turn } = next;
    replay.open.delete(next);
    Object.assign(wait, { key, result, isNew, isPast, keepsSignal, turn });
    wait.isDelivered = wait.isStopping = wait.isReplaced = false;
    replay.open.add(wait);
  }
}

/** True if the helper has ended with the signal, and nothing reads its result. */
function isUnused(wait: Step): boolean {
  const helper = helperOf(wait);
  return !!wait.parent!.block && !!wait.result?.isRevocable && !!helper?.loss?.isSettled && helper.isAbandoned;
}

/** True if the code between the wait and the race may change an outer variable. */
function mayStore({ strand, places }: Step): boolean {
  const lineage = strand!.lineage();
  const callbacks = lineage.flatMap(({ callback }) => callback ?? []);
  const functions = places.slice(0, lineage.length - callbacks.length).map(functionAt);
  const top = lineage.at(-1)!;
  return top.loss!.member !== top || [...callbacks, ...functions].some((code) => !code || writesOuterVariable(code));
}
