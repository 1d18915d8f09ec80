// Settles the signal of a helper that has ended with it, if no code reads the helper's result before its block returns.
//
// The helper has lost a native race, or nothing awaits it. The first row that fits decides:
//
//   It has begun a step with an effect since                      handled
//   It stores or publishes, and returns nothing or a constant     handled
//   It has only computed its result                               the signal goes back to the buffer
//   Anything else                                                 the signal is listed
//
// A further wait or clock reading is more than computing, because a replay without the signal would not request that step.
// `Losers` gives back the signal of a loser earlier, because a new wait may need it.
import { inspect } from "node:util";
import { isListener, mayStore } from "./helper-code.js";
import { BLOCKS } from "./journal.js";
import { dependentsOf, hasEndedUnread, receiversOf } from "./losers.js";
import type { Strand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

const PAUSES = ["await", "sleep", "sleep_until", "value"];
const PUBLICATIONS = ["publish", "attributes"];

/** A wait, or a race or scope with one, whose result a helper has received. */
interface Held {
  wait: Step;
  result: StepRecord;
  /** The keys of the waits that have taken the signals. */
  takers: string[];
  /** Set if nothing awaited the helper then. Otherwise it was a member of a combinator. */
  helper?: Strand;
  /** The helper has requested a step without an effect since. */
  hasPaused?: boolean;
  hasPublished?: boolean;
}

export class UnreadHelpers {
  readonly #held = new Set<Held>();
  /** The signals whose helpers continue with the result of a step. */
  readonly #resumedBy = new WeakMap<Step, Held[]>();
  /** The signals that wait in a promise, such as that of a `Promise.all`, for other results. */
  readonly #gathered = new WeakMap<Strand, Set<Held>>();
  /** The blocks with a reply in them. */
  readonly #replying = new WeakSet<Step>();
  readonly #publishing = new WeakSet<Step>();
  /** The signals of the code that runs in this turn, and the promises that it may settle. */
  #running = { turn: 0, held: [] as Held[], pending: [] as Strand[] };
  #pruneAt = 0;

  constructor(private readonly replay: Replay) {}

  onDelivery(step: Step, result: StepRecord): void {
    this.#gather();
    const dependents = this.replay.hasSignals ? dependentsOf(step) : [];
    const resumed = (this.#resumedBy.get(step) ?? []).filter((it) => this.#held.has(it));
    this.#running = { turn: this.replay.turn, held: resumed, pending: dependents.filter((it) => !it.isSettled) };
    const top = dependents.at(-1);
    if (!top || result.error || !this.#onlyWaits(step, result)) return;
    const helper = top.uses > 0 || top.isMain || top.loss ? undefined : top;
    if (!helper && !dependents.some((it) => it.group ?? it.loss)) return;
    const takers = this.replay.listeners.takersOf(step, result.payload);
    if (takers.length === 0) return;
    if (helper) helper.keepsOutcome = true;
    if (this.#held.size > this.#pruneAt) {
      for (const it of this.#held) if (!mayStayUnread(it)) this.#held.delete(it);
      this.#pruneAt = 2 * this.#held.size;
    }
    const held = { wait: step, result, takers: [...takers], helper, hasPublished: this.#publishing.has(step) };
    this.#held.add(held);
    resumed.push(held);
  }

  onRequest(step: Step): void {
    const { kind } = step.spec;
    const isPublication = PUBLICATIONS.includes(kind);
    if (isPublication || kind === "reply") {
      for (const block of step.parent!.chain()) (isPublication ? this.#publishing : this.#replying).add(block);
    }
    if (this.#running.turn !== this.replay.turn) return;
    const held = this.#runningSignals();
    if (kind === "await") this.#merge(held);
    if (held.length > 0) this.#resumedBy.set(step, held);
    for (const it of held) {
      if (isPublication || PAUSES.includes(kind)) it.hasPaused = true;
      else this.#held.delete(it);
      it.hasPublished ||= isPublication;
    }
  }

  /** Call it before the entry that returns from the block, or continues as new. */
  onReturn(block: Step): void {
    const { signals, unhandled } = this.replay;
    for (const held of this.#held) {
      const { wait, result, takers } = held;
      if (wait.parent !== block) continue;
      this.#held.delete(held);
      // With another result, the signal has gone back already.
      if (wait.result !== result || block.isPast) continue;
      const fate = fateOf(held);
      if (fate === "back") signals.takeBack(wait);
      else if (fate === "listed") for (const taker of takers) unhandled.list(block, taker);
    }
  }

  /** Keeps one entry for the signals of a helper that waits again, because a listener may do that for ever. */
  #merge(held: Held[]): void {
    const first = held.find((it) => this.#held.has(it));
    for (const it of held.filter((other) => other !== first && other.helper === first?.helper)) {
      if (!this.#held.delete(it)) continue;
      first!.takers.push(...it.takers);
      first!.hasPublished ||= it.hasPublished;
    }
  }

  /** A replay may not enter a finished scope, and then only the node knows that it has had no effect. */
  #onlyWaits(step: Step, { isRevocable }: StepRecord): boolean {
    const { kind } = step.spec;
    if (kind === "await") return true;
    const isKnown = kind === "race" || (kind === "scope" && !!step.code);
    return kind !== "repeat" && (!!isRevocable || (isKnown && !step.hasEffects && !this.#replying.has(step)));
  }

  /** Adds the signals of the promises that have settled in this turn. */
  #runningSignals(): Held[] {
    const { held, pending } = this.#running;
    for (const strand of pending.filter((it) => it.isSettled)) {
      for (const it of this.#gathered.get(strand) ?? []) if (!held.includes(it)) held.push(it);
      this.#gathered.delete(strand);
    }
    return held;
  }

  /** Notes where the signals of the previous turn have stopped. */
  #gather(): void {
    for (const held of this.#runningSignals()) {
      if (!this.#held.has(held) || !mayStayUnread(held)) continue;
      const strand = dependentsOf(held.wait).find((it) => !it.isSettled);
      if (strand) this.#gathered.set(strand, (this.#gathered.get(strand) ?? new Set<Held>()).add(held));
    }
  }
}

function fateOf(held: Held): "handled" | "back" | "listed" {
  const { wait, result, helper, hasPaused, hasPublished } = held;
  const top = dependentsOf(wait).at(-1);
  const isLoser = hasEndedUnread(wait);
  if (!top || (!isLoser && (top !== helper || top.uses > 0))) return "handled";
  const state = stateOf(isLoser ? top.loss!.member : top);
  // A helper that nothing awaits is a listener if it returns nothing. `UnhandledSignals` covers an unfinished one.
  if (!isLoser && state !== "value") return "handled";
  const receivers = receiversOf(wait);
  const mayBeStored = !!hasPublished || mayStore(wait, receivers);
  if (mayBeStored && (state === "undefined" || isListener(wait, receivers, held))) return "handled";
  // A later wait may have overtaken the signal of a block that has lost.
  const mayGoBack = result.isRevocable && !(isLoser && BLOCKS.includes(wait.spec.kind));
  return mayGoBack && !mayBeStored && !hasPaused ? "back" : "listed";
}

function mayStayUnread({ wait, result, helper }: Held): boolean {
  if (!wait.parent!.block || wait.result !== result) return false;
  const mayLose = (it: Strand): boolean => it.isAbandoned || (!!it.group && !it.group.result.isSettled);
  return helper?.uses === 0 || dependentsOf(wait).some(mayLose);
}

/** Only `inspect` shows the state of a promise without a further job, which would change the order of a replay. */
function stateOf({ outcome }: Strand): string {
  if (!outcome) return "<pending>";
  const text = inspect(outcome, { depth: 0, customInspect: false, showProxy: true, maxStringLength: 0 });
  return /^[^{]*\{\s*(undefined|<pending>|<rejected>)/.exec(text)?.[1] ?? "value";
}
