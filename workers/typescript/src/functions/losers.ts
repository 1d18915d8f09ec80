// Keeps the losers of native races from taking the signal that a later wait needs.
//
// The later wait replaces that of the loser, which is cancelled. The loser does not notice: it waits anew, in another
// step, if the code awaits it again. The recorded STEP_CANCELLED puts a replay into the same state. `UnusedSignals`
// cancels the waits that are members of a race themselves, and this module those inside helpers and blocks.
//
// In a branch that may store signals, one that a loser has received cannot go back. It becomes an open item.
import { mayStore } from "./helper-code.js";
import type { Strand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

/** The helper that waits for the step, if it has lost a race. */
function helperOf(step: Step): Strand | undefined {
  const top = dependentsOf(step).at(-1);
  return top?.loss && top;
}

function dependentsOf({ strand, group, listeners }: Step): Strand[] {
  return (listeners === 1 && (group ?? strand)?.dependents()) || [];
}

/** The `Promise.all` or similar in which the result of the step only waits for the other members. */
function pendingGroupOf(step: Step): Strand | undefined {
  const [first] = dependentsOf(step);
  const group = step.group ?? (first?.isSettled && first.group?.isOnlyUse() ? first.group.result : undefined);
  return first && !group?.isSettled ? group : undefined;
}

/** True if the step or its helper has lost a race, and the code does not await it again. */
export function isAbandoned(step: Step): boolean {
  return (step.isLoser && step.listeners === 0) || !!helperOf(step)?.isAbandoned;
}

/** True if the helper of the step has lost a race, is done with its result, and is not awaited again. */
function hasEndedUnread(step: Step): boolean {
  const helper = helperOf(step);
  return !!helper?.isAbandoned && (helper.loss!.isSettled || !!pendingGroupOf(step));
}

const isInLoser = (step: Step): boolean => step.chain().some(isAbandoned);

/** The node can stop the branch of a race at any moment, and would then leave an unused signal in it. */
const isInRace = (step: Step): boolean => step.chain().some(({ spec }) => spec.kind === "race");

/** It is in a branch that may store signals, so the node takes back none that it has released to the code. */
const isInStoringBranch = (wait: Step): boolean => wait.keepsSignal && isInRace(wait);

/** False for a wait that an older node or worker has recorded. */
export const isReplaceable = (wait: Step): boolean => !wait.keepsSignal || isInStoringBranch(wait);

export class Losers {
  /** A promise or a block has lost a race. */
  exist = false;
  /** The waits whose signal a losing helper has received, each with the turn of that. */
  #taken: { wait: Step; turn: number }[] = [];
  /** The waits in a branch of `ctx.race` that have lost a native race, and then taken a signal. */
  readonly #unread: Step[] = [];
  /** Those of them whose signal cannot go back. */
  #kept: Step[] = [];
  #replaced: Step[] = [];
  /** The waits whose signal a loser has received. One that it may have stored goes back only after a trial. */
  #stored: Step[] = [];
  /** The waits whose helper had finished when their signal went back. */
  #finished: Step[] = [];
  /** For some of those, the group inside a helper that has counted the signal. */
  readonly #stalled = new WeakMap<Step, Strand>();

  constructor(private readonly replay: Replay) {}

  onRequest(): void {
    // The signal has led to a step.
    while (this.#taken.at(-1)?.turn === this.replay.turn) this.#taken.pop();
  }

  /** Takes a result that is due. True if it only says that the wait was replaced. */
  intercepts(step: Step, result: StepRecord): boolean {
    const { error, isRevocable } = result;
    if (step.spec.kind !== "await" || step.isCancelled) return false;
    if (isRevocable && step.isLoser && isInRace(step)) this.#unread.push(step);
    const isKept = !error && !isRevocable && isInStoringBranch(step);
    if (isKept && step.isLoser) this.#kept.push(step);
    if (isRevocable || isKept) this.#onSignal(step);
    step.isReplaced = error?.code === "STEP_CANCELLED" && step.chain().some((it) => it.isLoser || helperOf(it));
    if (step.isReplaced) this.#replaced.push(step);
    return step.isReplaced;
  }

  /** Call it at the end of each turn. */
  resumeAwaited(): void {
    const isLive = (wait: Step): boolean => !!wait.parent!.block && !wait.isCancelled;
    const awaited = this.#finished.find((wait) => !isAbandoned(wait) || this.#stalled.get(wait)?.isSettled);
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
    const { open, signals } = this.replay;
    for (const wait of this.#unread.splice(0)) signals.revoke(wait, "first");
    this.#kept = this.#kept.filter((wait) => wait.parent!.block && isAbandoned(wait));
    if (!this.exist) {
      const first = this.#taken.findIndex(({ wait }) => isGathered(wait));
      return void this.#taken.splice(0, first < 0 ? Infinity : first);
    }
    const waits = open.filter(({ spec, isStopping }) => spec.kind === "await" && !isStopping);
    const rivals = waits.filter((wait) => wait.listeners > 0 && !isInLoser(wait));
    const rivalOf = ({ spec, turn }: Step): Step | undefined =>
      rivals.find((it) => it.spec.target === spec.target && it.spec.digest === spec.digest && it.turn > turn);
    this.#taken = this.#taken.filter(({ wait }) => isUnused(wait) || isGathered(wait));
    for (const { wait } of this.#taken) {
      if (!mayGoBack(wait) || (!rivalOf(wait) && !isInRace(wait))) continue;
      if (isGathered(wait)) this.#stall(wait);
      this.#finished.push(wait);
      // In a replay, the helper is still pending.
      helperOf(wait)!.loss!.work.isLosing = true;
      open.add(wait);
      signals.takeBack(wait, "first");
    }
    for (const wait of waits) {
      if (isReplaceable(wait) && !wait.isStopping && isInLoser(wait) && rivalOf(wait)) signals.cancel(wait, "first");
    }
  }

  /** Removes a wait whose loser has stored its signal, before the next round began to wait for it. */
  takeOverlooked(): Step | undefined {
    const hasRival = ({ name, spec, turn }: Step): boolean =>
      this.replay.open.some((it) => {
        const isSame = it.name === name && it.spec.target === spec.target && it.spec.digest === spec.digest;
        return isSame && it.turn > turn && it.listeners > 0 && !isInLoser(it);
      });
    this.#stored = this.#stored.filter((it) => it.result?.isRevocable && holdsSignal(it) && hasEndedUnread(it));
    const index = this.#stored.findIndex((wait) => hasRival(wait) && mayStore(wait));
    return index < 0 ? undefined : this.#stored.splice(index, 1)[0];
  }

  /** Leaves these waits to `PendingSignals`, which settles them when their block returns. */
  forget(waits: Set<Step>): void {
    this.#taken = this.#taken.filter(({ wait }) => !waits.has(wait));
  }

  /** Call it before the entry that ends the block. */
  onEnd(block: Step): void {
    for (const { wait } of this.#taken) {
      if (wait.parent === block && !block.isPast && mayGoBack(wait)) this.replay.signals.takeBack(wait);
    }
  }

  /** Lists the unused signals that cannot go back. The node itself does that for a block that is stopped or fails. */
  onReturn(block: Step): void {
    for (const wait of this.#kept)
      if (wait.parent === block && isAbandoned(wait)) this.replay.unhandled.list(block, wait.key);
  }

  #onSignal(wait: Step): void {
    const { turn } = this.replay;
    const helper = helperOf(wait);
    const isMember = !!(wait.group ?? wait.strand?.group);
    if (!helper?.isAbandoned && !isMember) return;
    if (helper) this.#stored.push(wait);
    // This signal may complete a group, and so pass the earlier ones on to the loser.
    const earlier = helper ? this.#taken.filter((it) => isGathered(it.wait) && helperOf(it.wait) === helper) : [];
    for (const taken of earlier) taken.turn = turn;
    if (earlier.length > 0) this.#taken.sort((a, b) => a.turn - b.turn);
    this.#taken.push({ wait, turn });
  }

  /** A group has counted the signal that goes back, so it must not end. Its other waits are cancelled too. */
  #stall(wait: Step): void {
    const { open, signals } = this.replay;
    const group = pendingGroupOf(wait)!;
    if (helperOf(wait) !== group) this.#stalled.set(wait, group);
    for (const other of open.filter((it) => it.spec.kind === "await" && !it.isStopping && isReplaceable(it))) {
      if (!other.hasResult && dependentsOf(other).includes(group)) signals.cancel(other, "first");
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

/** True if the helper has only computed its result from the signal, and nothing reads that. */
function isUnused(wait: Step): boolean {
  return holdsSignal(wait) && hasEndedUnread(wait) && !mayStore(wait);
}

function mayGoBack(wait: Step): boolean {
  return !!wait.result?.isRevocable && isUnused(wait);
}

function isGathered(wait: Step): boolean {
  return holdsSignal(wait) && !!pendingGroupOf(wait);
}

function holdsSignal(wait: Step): boolean {
  const { parent, result } = wait;
  return !!parent!.block && !!result && (!!result.isRevocable || (!result.error && isInStoringBranch(wait)));
}
