// A trial replay that enters the finished blocks, to find an effect that has left its block.
//
// It sends nothing. An error stops only the code that threw it.
import { BLOCKS, nameOf, specOf } from "./journal.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { blocksAround, callOf, EFFECTS, namePath, type RecordedEffect, UnverifiedEffects } from "./finished-blocks.js";
import type { Step } from "./step.js";
import { maxRounds } from "./trials.js";

export class BlockTrial {
  readonly replay: Replay;
  readonly #records: Map<string, StepRecord>;
  /** The blocks whose steps the journal has. */
  readonly #blocks: Set<string>;
  readonly #missing = new Map<string, RecordedEffect>();
  readonly #changed: RecordedEffect[] = [];
  /** The next iteration that the journal has, after `KEY#0` and after each one that it has. */
  readonly #nextIterations = new Map<string, number>();
  readonly #lastResults = new Map<string, number>();
  readonly #entered = new Set<string>();
  /** The counts of the calls without a record, by `SCOPE.NAME`. They may be recorded steps with another key. */
  readonly #unrecorded = new Map<string, Map<string, number>>();
  #turnsLeft: number;

  constructor(records: readonly StepRecord[], inner: readonly StepRecord[], create: (trial: BlockTrial) => Replay) {
    const { journal, definition, options } = (this.replay = create(this));
    this.#records = new Map(records.map((record) => [record.step, record]));
    this.#blocks = new Set(records.flatMap(({ step }) => blocksAround(step)));
    for (const record of options.isSampled ? [] : records) {
      if (record.seq && BLOCKS.includes(specOf(record).kind)) this.#blocks.add(record.step);
    }
    this.#turnsLeft = maxRounds(records);
    for (const record of [...inner].sort((a, b) => a.seq - b.seq)) {
      const [key, spec] = [record.step, specOf(record)];
      for (const block of blocksAround(key)) this.#lastResults.set(block, record.seq);
      if (!EFFECTS.includes(spec.kind) || definition.retired?.includes(nameOf(key))) continue;
      this.#missing.set(key, { key, spec, isInRetiredBlock: !journal.has(key) });
    }
    const iterations = [...new Set([...this.#records.keys(), ...this.#blocks])].filter(iterationOf);
    const previous = new Map<string, string>();
    for (const key of iterations.sort((a, b) => iterationOf(a) - iterationOf(b))) {
      this.#nextIterations.set(previous.get(parentOf(key)) ?? `${parentOf(key)}#0`, iterationOf(key));
      previous.set(parentOf(key), key);
    }
  }

  get hasTurn(): boolean {
    return this.#missing.size > 0 && this.#turnsLeft > 0 && this.replay.hasTurn;
  }

  beginTurn(): void {
    this.#turnsLeft--;
    this.replay.beginTurn();
  }

  /** An effect that the code of its block no longer requests. */
  omitted(): RecordedEffect | undefined {
    return [...this.#missing.values()].find(({ key, isInRetiredBlock }) => {
      const step = [key, ...blocksAround(key)].find((it) => this.#entered.has(parentOf(it)));
      if (!step || isInRetiredBlock || this.#unrecorded.has(withoutInstance(step))) return false;
      return this.#resultAround(parentOf(step));
    });
  }

  unverified(): UnverifiedEffects | undefined {
    const effects = [...this.#missing.values(), ...this.#changed];
    if (effects.length === 0) return undefined;
    this.#matchChangedKeys();
    return new UnverifiedEffects(effects, new Set([...this.#records.keys()].map(namePath)));
  }

  enters({ key }: Step): boolean {
    return this.#blocks.has(key);
  }

  nextIteration(repeat: string, previous: number): number {
    return this.#nextIterations.get(`${repeat}#${previous}`) ?? previous + 1;
  }

  onRequest(step: Step): void {
    const { key, spec } = step;
    const [isRecorded, end] = [this.#records.has(key), this.#resultAround(parentOf(key))?.seq];
    const [name, effect] = [nameOf(key), this.#missing.get(key)];
    const call = callOf(name, spec);
    if (effect && EFFECTS.includes(spec.kind)) {
      this.#missing.delete(key);
      const isChanged = call !== callOf(name, effect.spec);
      if (isChanged) this.#changed.push({ ...effect, change: "input or target", newName: step.name });
    }
    if (!isRecorded) {
      const calls = this.#unrecorded.get(withoutInstance(key)) ?? new Map<string, number>();
      this.#unrecorded.set(withoutInstance(key), calls.set(call, (calls.get(call) ?? 0) + 1));
    }
    if (this.enters(step)) this.#entered.add(key);
    if (step.hasResult || iterationOf(key) || (isRecorded && end)) return;
    if (end || step.lateRoot === step) {
      // A null follows the results in its block, so that it wins no race, and precedes what stopped the block.
      step.isSkipped = true;
      this.replay.receive({ step: key, seq: end ? (this.#lastResults.get(parentOf(key)) ?? 0) + 0.5 : Infinity });
    }
  }

  /** An effect is still in its block if that makes the same call with the same name. */
  #matchChangedKeys(): void {
    for (const effect of this.#missing.values()) {
      const calls = this.#unrecorded.get(withoutInstance(effect.key));
      const call = callOf(nameOf(effect.key), effect.spec);
      if (!calls?.get(call)) continue;
      calls.set(call, calls.get(call)! - 1);
      effect.change = "key";
    }
  }

  /** The result of this block, or of the innermost finished one around it. */
  #resultAround(block: string): StepRecord | undefined {
    return [block, ...blocksAround(block)].map((key) => this.#records.get(key)).find((record) => record?.seq);
  }
}

function withoutInstance(key: string): string {
  return key.slice(0, key.lastIndexOf("@"));
}
