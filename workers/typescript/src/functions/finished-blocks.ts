// The finished blocks of a journal, and the effects in them that the code may no longer have.
import { nameOf, specOf } from "./journal.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import type { Spec } from "./spec.js";
import type { Step } from "./step.js";

export const EFFECTS = ["inline", "task", "workflow", "signal"];

export interface RecordedEffect {
  key: string;
  spec: Spec;
  isInRetiredBlock: boolean;
  /** Set if its block still requests it, with this difference. */
  change?: "input or target" | "key";
  /** The name under which the code requests it now. */
  newName?: string;
}

/** The target and input of an effect. An inline step has no target, so its name stands for one. */
export function callOf(name: string, { kind, target, digest }: Spec): string {
  return [kind, kind === "inline" ? name : target, digest].join(" ");
}

/** `main.poll@1#7.get@2` becomes `main.poll.get`. */
export function namePath(key: string): string {
  return key.replace(/(\.\w+)@\w+(#\d+)?/g, "$1");
}

/** The innermost block comes first. */
export function blocksAround(key: string): string[] {
  const blocks = [];
  while ((key = parentOf(key))) blocks.push(key);
  return blocks;
}

/** Separates the steps that a replay must request from those of the finished blocks. */
export function splitJournal(records: readonly StepRecord[]): [required: StepRecord[], inner: StepRecord[]] {
  const finished = new Set(records.filter(({ seq }) => seq).map(({ step }) => step));
  const last = new Map<string, number>();
  for (const key of finished) last.set(parentOf(key), Math.max(last.get(parentOf(key)) ?? 0, iterationOf(key)));
  const parts: [StepRecord[], StepRecord[]] = [[], []];
  for (const record of records) {
    const isEarlier = iterationOf(record.step) < (last.get(parentOf(record.step)) ?? 0);
    parts[isEarlier || blocksAround(record.step).some((block) => finished.has(block)) ? 1 : 0].push(record);
  }
  return parts;
}

/** The name paths of finished blocks that have steps, but no wait for a signal. A sample has every name path. */
export function blocksWithoutWaits(inner: readonly StepRecord[]): Set<string> {
  const pathsAround = ({ step }: StepRecord): string[] => blocksAround(step).map(namePath);
  const withWaits = new Set(inner.filter((record) => specOf(record).kind === "await").flatMap(pathsAround));
  return new Set(inner.flatMap(pathsAround).filter((path) => !withWaits.has(path)));
}

/** Effects that the code does not request as recorded, so that they may have moved. */
export class UnverifiedEffects {
  readonly effects: RecordedEffect[] = [];
  readonly #unreached?: RecordedEffect;
  /** For a call or a name, one effect per name path. A new step with that path is just another instance. */
  readonly #index = new Map<string, Map<string, RecordedEffect>>();

  constructor(
    effects: readonly RecordedEffect[],
    /** The name paths of all steps of the journal. */
    private readonly recordedPaths: ReadonlySet<string>,
  ) {
    this.#unreached = effects.find((effect) => !effect.change && !effect.isInRetiredBlock);
    for (const effect of effects) this.add(effect);
  }

  add(effect: RecordedEffect): void {
    this.effects.push(effect);
    const [name, path] = [nameOf(effect.key), effect.change === "input or target" ? "" : namePath(effect.key)];
    const calls = [name, effect.newName ?? name].map((it) => callOf(it, effect.spec));
    for (const trait of effect.change ? calls : [...calls, name]) {
      this.#index.set(trait, (this.#index.get(trait) ?? new Map<string, RecordedEffect>()).set(path, effect));
    }
  }

  /** An effect that a new step could repeat. */
  conflictWith({ key, spec, was }: Step, { isLate }: { isLate: boolean }): RecordedEffect | undefined {
    if (!EFFECTS.includes(spec.kind)) return undefined;
    const [path, names] = [namePath(key), [nameOf(key), ...(was ? [was] : [])]];
    const traits = names.map((name) => callOf(name, spec));
    if (!this.recordedPaths.has(path)) traits.push(...names, callOf(nameOf(key), { ...spec, kind: "inline" }));
    const similar = traits.flatMap((trait) => [...(this.#index.get(trait) ?? [])]).find(([own]) => own !== path);
    // A late step shows that the code has changed, so it needs no resemblance.
    return similar?.[1] ?? (isLate ? this.#unreached : undefined);
  }
}
