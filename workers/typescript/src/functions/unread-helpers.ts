// Settles the signal of a helper that has ended with it, if no code reads the helper's result before its block returns.
//
// The signal goes back to the buffer. It is listed instead if the helper may have stored it, or has slept or read the
// clock with it, because a replay without it would not request those steps. A helper that returns undefined is a
// listener, unless it has lost a race. `Losers` gives back the signal of a loser, because that cannot wait for the end.
import { inspect } from "node:util";
import { codeOf, dependentsOf, hasEndedUnread, isInMember, mayStore } from "./losers.js";
import type { Strand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { changesOuterState, mayChangeOuterState } from "./source-text.js";
import type { Step } from "./step.js";

const PAUSES = ["sleep", "sleep_until", "value"];

/** A wait, or a race with one, whose result a helper has received. */
interface Held {
  wait: Step;
  /** The keys of the waits that have taken the signals. */
  takers: string[];
  /** Set if nothing awaited the helper then. Otherwise it was a member of a combinator. */
  helper?: Strand;
  mayBeStored?: boolean;
  pause?: Step;
}

export class UnreadHelpers {
  readonly #held = new Set<Held>();
  /** The signals whose helpers continue with the result of a step. */
  readonly #resumedBy = new WeakMap<Step, Held[]>();
  #running = { turn: 0, held: [] as Held[] };
  #pruneAt = 0;

  constructor(private readonly replay: Replay) {}

  onDelivery(step: Step, { error, payload }: StepRecord): void {
    this.#running = { turn: this.replay.turn, held: this.#resumedBy.get(step) ?? [] };
    const { kind } = step.spec;
    const onlyWaits = kind === "await" || (kind === "race" && !step.hasEffects && !step.writesOuterVariable);
    const takers = onlyWaits && !error ? this.replay.listeners.takersOf(step, payload) : [];
    const held = takers.length > 0 && heldBy(step, takers);
    if (!held) return;
    if (this.#held.size > this.#pruneAt) {
      for (const it of this.#held) if (!mayStayUnread(it)) this.#held.delete(it);
      this.#pruneAt = 2 * this.#held.size;
    }
    this.#held.add(held);
    this.#running.held = [held];
  }

  onRequest(step: Step): void {
    const { turn, held } = this.#running;
    if (held.length === 0 || turn !== this.replay.turn) return;
    this.#resumedBy.set(step, held);
    for (const it of held) {
      if (PAUSES.includes(step.spec.kind)) it.pause = step;
      else this.#held.delete(it);
    }
  }

  /** Call it before the entry that returns from the block, or continues as new. */
  onReturn(block: Step): void {
    const { signals, unhandled } = this.replay;
    for (const held of this.#held) {
      const { wait, takers, helper, pause, mayBeStored } = held;
      if (wait.parent !== block) continue;
      this.#held.delete(held);
      if (hasEndedUnread(wait) ? !pause : !hasUnreadValue(helper)) continue;
      // Without a result, the signal has gone back already.
      if (!wait.result || block.isPast) continue;
      if (wait.result.isRevocable && !pause && !mayBeStored && !wait.mayHaveStoredSignal) signals.takeBack(wait);
      else for (const taker of takers) unhandled.list(block, taker);
    }
  }
}

function heldBy(wait: Step, takers: string[]): Held | undefined {
  const dependents = dependentsOf(wait);
  const helper = dependents.at(-1);
  if (!helper || helper.uses > 0 || helper.isMain || helper.loss) {
    return isInMember(wait) && !mayStore(wait) ? { wait, takers } : undefined;
  }
  const code = codeOf(wait, dependents);
  if (code.some((it) => it && changesOuterState(it))) return undefined;
  helper.keepsOutcome = true;
  return { wait, takers, helper, mayBeStored: code.some((it) => !it || mayChangeOuterState(it)) };
}

function mayStayUnread({ wait, helper, pause }: Held): boolean {
  return !!wait.parent!.block && (helper?.uses === 0 || (!!pause && (!pause.isDelivered || hasEndedUnread(wait))));
}

/** Only `inspect` shows the state of a promise without a further job, which would change the order of a replay. */
function hasUnreadValue(helper?: Strand): boolean {
  if (!helper?.outcome || helper.uses > 0) return false;
  const text = inspect(helper.outcome, { depth: 0, customInspect: false, showProxy: true, maxStringLength: 0 });
  return !/^[^{]*\{\s*(undefined|<pending>|<rejected>)/.test(text);
}
