// A trial replay that enters the finished blocks, to find an effect that has left its block or has moved into one.
//
// It sends nothing. An error stops only the code that threw it.
import { blocksAround, callOf, EFFECTS, namePath, type RecordedEffect, UnverifiedEffects } from "./finished-blocks.js";
import { isPrompt, PROMPT_SEQ } from "./inserted-steps.js";
import { BLOCKS, isOwnStep, nameOf, specOf } from "./journal.js";
import { iterationOf, parentOf } from "./protocol.js";
import type { Reentry } from "./reentry.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";
import { maxRounds } from "./trials.js";

/** The kinds of step that a run must not pass in silence. */
const REQUIRED = [...EFFECTS, ...BLOCKS, "await"];

export class BlockTrial {
  readonly replay: Replay;
  /** A step outside the finished blocks differs from its record. */
  hasMismatch = false;
  readonly #missing = new Map<string, RecordedEffect>();
  readonly #missingCounts = new Map<string, number>();
  readonly #changed: RecordedEffect[] = [];
  readonly #entered = new Set<string>();
  /** The counts of the calls without a record, by `SCOPE.NAME`. They may be recorded steps with another key. */
  readonly #unrecorded = new Map<string, Map<string, number>>();
  /** The undeclared new steps for which a succeeded block has waited, by block. */
  readonly #passed = new Map<string, Step[]>();
  /** For each name path of late steps, `seen` and the turn of its last request. */
  readonly #prompt = new Map<string, { seen: number; turn: number }>();
  #turnsLeft: number;

  constructor(
    readonly reentry: Reentry,
    create: (trial: BlockTrial) => Replay,
  ) {
    const { journal, definition } = (this.replay = create(this));
    this.#turnsLeft = maxRounds(reentry.records.size);
    for (const record of [...reentry.inner].sort((a, b) => a.seq - b.seq)) {
      const [key, spec] = [record.step, specOf(record)];
      if (!EFFECTS.includes(spec.kind) || isOwnStep(key) || definition.retired?.includes(nameOf(key))) continue;
      this.#missing.set(key, { key, spec, isInRetiredBlock: !journal.has(key) });
      this.#countMissing(key, 1);
    }
  }

  get hasTurn(): boolean {
    return this.#turnsLeft > 0 && this.replay.hasTurn;
  }

  /** False if the run has gone on with the values that outer variables have when those blocks are skipped. */
  get matchesJournal(): boolean {
    return !this.hasMismatch && this.#turnsLeft > 0 && this.replay.journal.isReplayed;
  }

  beginTurn(): void {
    this.#turnsLeft--;
    this.replay.beginTurn();
  }

  /** True if the code has not yet requested a recorded effect inside this block. */
  hasMissingIn(block: string): boolean {
    return !!this.#missingCounts.get(block);
  }

  /** An effect that the code of its block no longer requests. */
  omitted(): RecordedEffect | undefined {
    return [...this.#missing.values()].find(({ key, isInRetiredBlock }) => {
      const step = [key, ...blocksAround(key)].find((it) => this.#entered.has(parentOf(it)));
      if (!step || isInRetiredBlock || this.#unrecorded.has(withoutInstance(step))) return false;
      return this.reentry.resultAround(parentOf(step));
    });
  }

  /** A new step that can never run, because its block has finished. A recorded step with another key is not new. */
  passed(): Step | undefined {
    const unrequested = this.reentry.inner.filter(({ step }) => this.replay.journal.has(step));
    const names = new Set(unrequested.map(({ step }) => withoutInstance(step)));
    return [...this.#passed.values()].flat().find(({ key }) => !names.has(withoutInstance(key)));
  }

  unverified(): UnverifiedEffects | undefined {
    const effects = [...this.#missing.values(), ...this.#changed];
    if (effects.length === 0) return undefined;
    this.#matchChangedKeys();
    return new UnverifiedEffects(effects, new Set([...this.reentry.records.keys()].map(namePath)));
  }

  onRequest(step: Step): void {
    const { key, spec } = step;
    const [name, effect] = [nameOf(key), this.#missing.get(key)];
    const call = callOf(name, spec);
    if (effect && EFFECTS.includes(spec.kind)) {
      this.#missing.delete(key);
      this.#countMissing(key, -1);
      if (call !== callOf(name, effect.spec)) {
        this.#changed.push({ ...effect, change: "input or target", newName: step.name });
      }
    }
    if (!this.reentry.records.has(key)) {
      const calls = this.#unrecorded.get(withoutInstance(key)) ?? new Map<string, number>();
      this.#unrecorded.set(withoutInstance(key), calls.set(call, (calls.get(call) ?? 0) + 1));
    }
    if (this.reentry.enters(key)) this.#entered.add(key);
    if (step.hasResult || step.isPast || iterationOf(key) || step.lateRoot !== step) return;
    step.isSkipped = true;
    this.replay.receive({ step: key, seq: isPrompt(step) && this.#mayBePrompt(step) ? PROMPT_SEQ : Infinity });
  }

  /** A step that the code merely leaves open is missing without a change, as after a rerun. It gets no result. */
  onDelivery(step: Step): void {
    const block = this.reentry.records.get(parentOf(step.key));
    if (!step.isNew || step.lateRoot === step || !block?.seq || block.error) return;
    if (step.parent?.spec.kind === "race" || !REQUIRED.includes(step.spec.kind)) return;
    this.#passed
      .set(block.step, this.#passed.get(block.step) ?? [])
      .get(block.step)!
      .push(step);
  }

  /** False in a loop of only late steps, which would keep every recorded result from its turn. */
  #mayBePrompt({ key, turn }: Step): boolean {
    const [last, { seen }] = [this.#prompt.get(namePath(key)), this.replay.signals];
    this.#prompt.set(namePath(key), { seen, turn });
    return last?.seen !== seen || last.turn === turn;
  }

  #countMissing(key: string, change: number): void {
    for (const block of blocksAround(key))
      this.#missingCounts.set(block, (this.#missingCounts.get(block) ?? 0) + change);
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
}

function withoutInstance(key: string): string {
  return key.slice(0, key.lastIndexOf("@"));
}
