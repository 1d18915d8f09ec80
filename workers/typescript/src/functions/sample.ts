// The journal's sample of finished blocks, and the effects in it that the code may no longer have.
import { differingField, nameOf } from "./journal.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import type { Spec } from "./spec.js";
import type { Step } from "./step.js";

export const EFFECTS = ["inline", "task", "workflow", "signal"];

export interface SampledEffect {
  key: string;
  spec: Spec;
  isInRetiredBlock: boolean;
  /** The sample lacks another instance of a block around it, which may have had any input. */
  hasUnsampledSiblings: boolean;
  /** Set if its block still requests it, with this difference. */
  change?: "input or target" | "key";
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

/** Separates the steps that a replay must request from the sample. */
export function splitSample(records: readonly StepRecord[]): [required: StepRecord[], sample: StepRecord[]] {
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

/** Effects of which the trial could not tell whether they are still in their blocks. */
export class UnverifiedEffects {
  readonly #unreached: SampledEffect[] = [];
  readonly #changed = new Map<string, SampledEffect[]>();

  constructor(
    readonly effects: readonly SampledEffect[],
    /** The name paths of all steps of the journal. */
    private readonly recordedPaths: ReadonlySet<string>,
  ) {
    for (const effect of effects) {
      const call = callOf(nameOf(effect.key), effect.spec);
      if (!effect.change) this.#unreached.push(effect);
      else if (this.#changed.has(call)) this.#changed.get(call)!.push(effect);
      else this.#changed.set(call, [effect]);
    }
  }

  /** An effect that a new step could repeat. */
  conflictWith(step: Step, { isLate }: { isLate: boolean }): SampledEffect | undefined {
    if (!EFFECTS.includes(step.spec.kind)) return undefined;
    const changed = [nameOf(step.key), ...(step.was ? [step.was] : [])]
      .flatMap((name) => this.#changed.get(callOf(name, step.spec)) ?? [])
      .find(({ key, change }) => change !== "key" || namePath(key) !== namePath(step.key));
    if (changed) return changed;
    // A late step shows that the code has changed, so it needs no resemblance.
    return this.#unreached.find((effect) => (isLate && !effect.isInRetiredBlock) || this.#resembles(step, effect));
  }

  #resembles({ key, spec, was }: Step, effect: SampledEffect): boolean {
    const [path, field] = [namePath(key), differingField(spec, effect.spec)];
    const isSameCall = !field || (field === "digest" && effect.isInRetiredBlock && effect.hasUnsampledSiblings);
    if (path === namePath(effect.key)) return false;
    if ([nameOf(key), was].includes(nameOf(effect.key))) return isSameCall || !this.recordedPaths.has(path);
    return isSameCall && spec.kind !== "inline";
  }
}
