// Lets a replay run the code of finished blocks against their recorded steps.
import type { BlockTrial } from "./block-trial.js";
import { blocksAround } from "./finished-blocks.js";
import { isPrompt, PROMPT_SEQ } from "./inserted-steps.js";
import { BLOCKS, specOf } from "./journal.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import { UNSAMPLED } from "./spec.js";
import type { Step } from "./step.js";

export class Reentry {
  readonly records: ReadonlyMap<string, StepRecord>;
  /** The blocks whose steps the journal has. */
  readonly #blocks: Set<string>;
  /** The next iteration that the journal has, after `KEY#0` and after each one that it has. */
  readonly #nextIterations = new Map<string, number>();
  readonly #lastResults = new Map<string, number>();

  constructor(
    records: readonly StepRecord[],
    /** The records inside finished blocks. */
    readonly inner: readonly StepRecord[],
    { isSampled }: { isSampled: boolean },
  ) {
    this.records = new Map(records.map((record) => [record.step, record]));
    this.#blocks = new Set(records.flatMap(({ step }) => blocksAround(step)));
    for (const record of isSampled ? [] : records) {
      if (record.seq && BLOCKS.includes(specOf(record).kind)) this.#blocks.add(record.step);
    }
    for (const { step, seq } of [...inner].sort((a, b) => a.seq - b.seq)) {
      for (const block of blocksAround(step)) this.#lastResults.set(block, seq);
    }
    const iterations = [...new Set([...this.records.keys(), ...this.#blocks])].filter(iterationOf);
    const previous = new Map<string, string>();
    for (const key of iterations.sort((a, b) => iterationOf(a) - iterationOf(b))) {
      this.#nextIterations.set(previous.get(parentOf(key)) ?? `${parentOf(key)}#0`, iterationOf(key));
      previous.set(parentOf(key), key);
    }
  }

  enters(block: string): boolean {
    return this.#blocks.has(block);
  }

  nextIteration(repeat: string, previous: number): number {
    return this.#nextIterations.get(`${repeat}#${previous}`) ?? previous + 1;
  }

  /** The result of this block, or of the innermost finished one around it. */
  resultAround(block: string): StepRecord | undefined {
    return [block, ...blocksAround(block)].map((key) => this.records.get(key)).find((record) => record?.seq);
  }

  /**
   * True for a step that a finished block has not recorded, unless the block was stopped before it. A null would then
   * run code that never ran, and could reach an outer variable.
   */
  givesNull(step: Step, trial?: BlockTrial): boolean {
    if (!step.isPast || !step.isNew) return false;
    const block = parentOf(step.key);
    const record = this.records.get(block);
    const hasSucceeded = !!record?.seq && !record.error;
    return hasSucceeded || step.lateRoot === step || !!trial?.hasMissingIn(block);
  }

  /**
   * The result of a step that a finished block has not recorded. It follows the results in its block, so that it wins
   * no race, and precedes what stopped the block. A late step has its result at once.
   */
  nullResult(step: Step): StepRecord {
    if (step.lateRoot === step && isPrompt(step)) return { step: step.key, seq: PROMPT_SEQ };
    return { step: step.key, seq: (this.#lastResults.get(parentOf(step.key)) ?? 0) + 0.5 };
  }
}

/** Estimates the number of steps that a sampled journal lacks. It is 0 only if the journal is complete. */
export function omittedSteps(path: string, records: readonly StepRecord[]): number {
  const entered = new Set(records.map(({ step }) => parentOf(step)));
  const lastIterations = new Map<string, number>();
  let blocks = 0;
  for (const record of records) {
    const { step } = record;
    if (iterationOf(step)) {
      lastIterations.set(parentOf(step), Math.max(lastIterations.get(parentOf(step)) ?? 0, iterationOf(step)));
      if (entered.has(step)) blocks--;
    } else if (record.seq && !entered.has(step) && BLOCKS.includes(specOf(record).kind)) blocks++;
  }
  for (const count of lastIterations.values()) blocks += count;
  return blocks * Math.max(1, records.filter(({ step }) => parentOf(step) !== path).length);
}

/** A block without steps can change an outer variable too. Its build then says so, or is absent. */
export function mayHideOuterWrites(records: readonly StepRecord[]): boolean {
  const hasBlock = records.some((record) => record.seq && BLOCKS.includes(specOf(record).kind));
  return hasBlock && records.some((record) => specOf(record).build_id?.startsWith(UNSAMPLED) ?? true);
}
