// The results that a replay has delivered and what the code did with each, and trials that repeat a variation of that.
import type { Work } from "./beneficiaries.js";
import { EFFECTS } from "./finished-blocks.js";
import { isOwnStep, nameOf } from "./journal.js";
import { SKIPPED } from "./outbox.js";
import { type Entry, iterationOf, parentOf, type StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

export const SLEEPS = ["sleep", "sleep_until"];
export const PUBLICATIONS = ["publish", "attributes"];
export const ACTIONS = [...EFFECTS, "reply"];
/** The limit of the results after a replay. Those of the journal have been in memory anyway. */
const MAX_CHARS = 4 << 20;
const RECORD_CHARS = 400;

interface Turn {
  /** The key of the result. It is empty in the first turn. */
  key: string;
  step?: Step;
  result?: StepRecord;
  /** The size that counts toward the limit. */
  chars: number;
  /** The keys of the steps that the code has requested. */
  requests: string[];
  /** What the code of each block has done. A trial without this turn may lack an optional output. */
  outputs: { block: Step; step?: Step; text: string; isOptional: boolean }[];
}

export class Transcript {
  turns: Turn[] = [{ key: "", chars: 0, requests: [], outputs: [] }];
  readonly steps = new Map<string, Step>();
  /** True after the replay. */
  isLimited = false;
  /** The iteration that has followed each one, or `KEY#0`. */
  readonly #iterations = new Map<string, number>();
  /** The depth of the deepest steps that it keeps. A long run first loses those inside blocks, and then all. */
  #maxDepth: number;
  #chars = 0;
  /** A test compares its run with replays that enter no finished block, so its trials enter none either. */
  readonly #skipsFinishedBlocks: boolean;

  constructor({ hasSignals, options }: Replay) {
    this.#maxDepth = hasSignals && (!options.isTrial || options.signalTrial) ? Infinity : -1;
    this.#skipsFinishedBlocks = !!options.sendsInlineInputs && !options.isTrial;
  }

  get isComplete(): boolean {
    return this.#maxDepth === Infinity;
  }

  has(step: Step): boolean {
    return step.depth <= this.#maxDepth;
  }

  /** True if a trial runs the code of this block. */
  enters(key: string): boolean {
    const block = this.steps.get(key);
    return this.isComplete && !!block?.isEntered && !(this.#skipsFinishedBlocks && block.chain().some(isDelivered));
  }

  /** The turns and outputs of the code that a trial runs. */
  visibleTurns(): Turn[] {
    const isRun = (block?: Step): boolean => !block?.parent || this.enters(block.key);
    return this.turns
      .filter(({ step }) => isRun(step?.parent))
      .map((turn) => ({ ...turn, outputs: turn.outputs.filter(({ block }) => isRun(block)) }));
  }

  nextIteration(repeat: string, previous: number): number | undefined {
    return this.#iterations.get(`${repeat}#${previous}`);
  }

  onIteration(iteration: Step, previous: number): void {
    if (this.isComplete) this.#iterations.set(`${iteration.parent!.key}#${previous}`, iterationOf(iteration.key));
    this.onRequest(iteration);
  }

  /** Call it before the spec takes over anything from its record. */
  onRequest(step: Step): void {
    if (!this.has(step)) return;
    const { kind, target, digest } = step.spec;
    const isBlock = ["scope", "repeat"].includes(kind) && step.parent!.spec.kind !== "race";
    const isOptional = isBlock || PUBLICATIONS.includes(kind);
    this.steps.set(step.key, step);
    this.turns.at(-1)!.requests.push(step.key);
    if (!isOptional && !ACTIONS.includes(kind)) return;
    this.#add({ block: step.parent!, step, text: `${step.key} ${kind} ${target} ${digest}`, isOptional });
  }

  onCancel(step: Step): void {
    if (step.isDelivered || hasOnlyLost(step)) return;
    this.#add({ block: step.parent!, text: `${step.key} cancel`, isOptional: false });
  }

  /** The code of a block has returned or failed, or has called `continueAsNew`. */
  onEnd(block: Step, entry?: Entry): void {
    if (!this.has(block)) return;
    const outcome = entry && `${entry.action} ${entry.errorCode} ${hash(entry.payload ?? "")}`;
    // A result from outside that ends the block has had an effect, although a trial gets the block's result anyway.
    const { step, requests } = this.turns.at(-1)!;
    const isOptional = !step || step.chain().includes(block) || block.chain().some(({ key }) => requests.includes(key));
    this.#add({ block, step: block, text: `${block.key} end ${outcome}`, isOptional });
  }

  onDelivery(step: Step, result: StepRecord): void {
    if (!this.has(step) || isOwnStep(step.key)) return;
    const chars = this.isLimited ? RECORD_CHARS + (result.payload?.length ?? 0) : 0;
    this.turns.push({ key: step.key, step, result, chars, requests: [], outputs: [] });
    this.#chars += chars;
    while (this.#chars > MAX_CHARS) this.#shorten();
  }

  #add(output: Turn["outputs"][number]): void {
    if (output.block.depth < this.#maxDepth) this.turns.at(-1)!.outputs.push(output);
  }

  #shorten(): void {
    this.#maxDepth = this.isComplete ? 1 : -1;
    this.#iterations.clear();
    for (const [key, step] of this.steps) if (!this.has(step)) this.steps.delete(key);
    this.turns = this.#maxDepth < 0 ? [] : this.visibleTurns();
    this.#chars = this.turns.reduce((sum, { chars }) => sum + chars, 0);
  }
}

/** A step at which a loop is stopped. */
export interface StoppedStep {
  key: string;
  /** The keys of all steps at which that loop is stopped, and of the blocks around them. */
  keys: Set<string>;
  /** The keys of the loop's steps since the previous one with its name. */
  round: string[];
}

/** The keys of the results that a trial changes. */
export interface Variation {
  omitted?: string[];
  moved?: string[];
  /** The moved results follow this one, or precede that one. Without either, they follow all others. */
  after?: string;
  before?: string;
  /** The result that the moved steps get instead of their own. */
  replacement?: StepRecord;
  /** Set if a stopped loop may have had the changed signals in its queue. */
  stopped?: StoppedStep[];
}

/** Runs the code once more, and gives it the results of a transcript one at a time. It sends nothing. */
export class SignalTrial {
  readonly replay: Replay;
  /** The result or next input with which the code has ended the block. */
  outcome?: string;
  /** Has the code compute `outcome`. That waits for the last result, as the end has in the real run. */
  finish?: () => void;
  readonly #turns: Iterator<Turn, undefined>;
  readonly #omitted: Set<string>;
  /** The results that were due before the code had requested their steps. */
  readonly #early = new Map<string, Turn>();

  constructor(
    readonly original: Transcript,
    private readonly variation: Variation,
    /** The key of the ending block. */
    readonly block: string | undefined,
    create: (trial: SignalTrial) => Replay,
  ) {
    const { omitted = [], moved = [], after, before, replacement } = variation;
    this.#omitted = new Set([...omitted, ...lostTimers(original, [...omitted, ...moved])]);
    // A result that the code has given back is not part of the history.
    const turns = original
      .visibleTurns()
      .filter(({ step, result }) => result && (result.error ?? step!.result === result));
    const movedKeys = new Set(moved);
    const [others, later] = [turns.filter((it) => !movedKeys.has(it.key)), turns.filter((it) => movedKeys.has(it.key))];
    const anchor = after ?? before;
    const index = anchor ? turns.findIndex(({ key }) => key === anchor) + Number(!before) : turns.length;
    const count = turns.slice(0, index).filter(({ key }) => !movedKeys.has(key)).length;
    const replaced = later.map((it) => (replacement ? { ...it, result: { ...replacement, step: it.key } } : it));
    this.#turns = [...others.slice(0, count), ...replaced, ...others.slice(count)].values();
    this.replay = create(this);
    this.replay.journal.addPast(
      [...original.steps].map(([key, step]) => {
        const spec = step.isSkipped && step.lateRoot === step ? { kind: "value", digest: SKIPPED } : step.spec;
        return { step: key, seq: 0, spec: JSON.stringify(spec) };
      }),
    );
  }

  /** Returns false after the last turn. */
  endTurn(): boolean {
    const { replay } = this;
    replay.endTurn();
    const requests = replay.transcript.turns.at(-1)?.requests ?? [];
    for (const turn of requests.flatMap((key) => this.#early.get(key) ?? [])) replay.receive(turn.result!);
    for (let turn; !replay.hasTurn && !replay.failure && (turn = this.#turns.next().value);) {
      if (this.#omitted.has(turn.key)) this.#omit(turn);
      else if (replay.open.get(turn.key)) replay.receive(turn.result!);
      else this.#early.set(turn.key, turn);
    }
    if (!replay.hasTurn && !replay.failure) this.finish?.();
    return replay.hasTurn;
  }

  /** True for a publication beside a stopped loop, and for the step at which that is stopped. */
  mayDiffer({ key, spec }: Step): boolean {
    const { stopped } = this.variation;
    return !!stopped && (PUBLICATIONS.includes(spec.kind) || stopped.some(({ keys }) => keys.has(key)));
  }

  /** True if the code has the same outputs and timers. Unless results have moved, it has them in the same turns. */
  matches(outcome: string | undefined): boolean {
    const { failure, transcript } = this.replay;
    if (failure || this.outcome !== outcome) return false;
    const delivered = new Set(transcript.turns.map(({ key }) => key));
    // If a loop does not get to its last step, the whole round was the work on a signal.
    const rounds = this.variation.stopped?.flatMap(({ key, round }) => (transcript.steps.has(key) ? [] : round));
    const unfinished = new Set(rounds);
    const isEvidence = (step?: Step): boolean => !step || !(this.mayDiffer(step) || unfinished.has(step.key));
    const outputsOf = (turns: Turn[]): string => {
      const texts = turns.flatMap(({ key, outputs }) =>
        outputs
          .filter(({ step, isOptional }) => isEvidence(step) && (!isOptional || delivered.has(key)))
          .map(({ text }) => (this.variation.moved ? text : `${text} ${key}`)),
      );
      return texts.sort().join("\n");
    };
    const hasOtherTimer = ([key, step]: [string, Step]): boolean =>
      isEvidence(step) && timersOf(step) !== timersOf(this.original.steps.get(key) ?? step);
    return (
      outputsOf(transcript.turns) === outputsOf(this.original.visibleTurns()) &&
      ![...transcript.steps].some(hasOtherTimer)
    );
  }

  /** Skips the steps that the result has led to, so that later steps with their names keep their keys. */
  #omit({ requests }: Turn): void {
    const { root, open } = this.replay;
    for (const key of requests) {
      this.#omitted.add(key);
      if (/@\d+$/.test(key)) (parentOf(key) === root.key ? root : open.get(parentOf(key)))?.count(nameOf(key));
    }
  }
}

/** The timers that have lost a native race against these steps. Their later results would win it in a trial. */
function lostTimers({ steps }: Transcript, keys: string[]): string[] {
  const won = new Set(keys.flatMap((key) => readersOf(steps.get(key)).filter(({ sources }) => sources)));
  const isRival = (step: Step): boolean => readersOf(step).some(({ users }) => users.some((it) => won.has(it)));
  const timers = won.size > 0 ? [...steps.values()].filter(({ spec }) => SLEEPS.includes(spec.kind)) : [];
  return timers.filter((step) => isRival(step) && hasOnlyLost(step)).map(({ key }) => key);
}

/** True if the step or its helper has lost a native race, has won none, and is not awaited otherwise. */
function hasOnlyLost(step: Step): boolean {
  const readers = readersOf(step);
  const isUnread = step.listeners === (step.isLoser ? 0 : 1) && !readers.includes(step.parent!.main!);
  return isUnread && readers.some((it) => it.hasLost) && !readers.some((it) => it.sources);
}

const readersOf = (step?: Step): Work[] => [...(step?.work?.readers() ?? [])];

const isDelivered = (step: Step): boolean => step.isDelivered;

const timersOf = ({ spec }: Step): string => [spec.ms, spec.timeout_ms, spec.deadline_ms].join();
