import type { IdentityOptions } from "./context.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import { hash, keyText, type Spec } from "./spec.js";
import type { Step } from "./step.js";

export const BLOCKS = ["scope", "race", "repeat"];

export function nameOf(key: string): string {
  return key.slice(key.lastIndexOf(".") + 1, key.lastIndexOf("@"));
}

/** True for a step that the SDK has added for itself. Its instance is neither a count nor the hash of a user's key. */
export function isOwnStep(key: string): boolean {
  return /@[gu][\da-f]+$/.test(key);
}

export function specOf(record: StepRecord): Spec {
  return JSON.parse(record.spec ?? "{}") as Spec;
}

export function differingField(spec: Spec, recorded: Spec): "kind" | "target" | "digest" | undefined {
  return (["kind", "target", "digest"] as const).find((name) => (spec[name] ?? "") !== (recorded[name] ?? ""));
}

/** The recorded steps that the code has not requested yet. */
export class Journal {
  /** Open retired steps that cannot be left alone: an inline step has no body, and a wait would consume a signal. */
  readonly orphans: string[] = [];
  /** Retired steps that are open or have succeeded, and may have consumed a signal. */
  readonly retiredWaits = new Map<string, Spec>();
  /** Stopping such a block would compensate the steps that it has finished. */
  readonly openRetiredBlock?: string;
  /** The code does not request these. */
  readonly ownSteps = new Map<string, StepRecord>();
  readonly #records = new Map<string, StepRecord>();
  /** The keys that the code must request before anything new starts. */
  readonly #required = new Set<string>();
  readonly #children = new Map<string, Set<string>>();
  readonly #lastIterations = new Map<string, number>();

  constructor(
    private readonly path: string,
    records: readonly StepRecord[],
    private readonly retired: readonly string[] = [],
  ) {
    for (const record of records) {
      const { step } = record;
      if (this.#isRetired(step)) {
        const spec = specOf(record);
        if (!record.seq && ["inline", "await"].includes(spec.kind)) this.orphans.push(step);
        if (!record.seq && BLOCKS.includes(spec.kind)) this.openRetiredBlock ??= step;
        // A finished block may have waits.
        const mayWait = spec.kind === "await" || (BLOCKS.includes(spec.kind) && record.seq > 0);
        if (mayWait && !record.error) this.retiredWaits.set(step, spec);
        continue;
      }
      if (this.#add(record)) this.#require(step);
      if (iterationOf(step)) this.#lastIterations.set(parentOf(step), iterationOf(step));
    }
  }

  /** Adds the steps inside finished blocks. The code may request them, but need not. */
  addPast(records: readonly StepRecord[]): void {
    for (const record of records) if (!this.#isRetired(record.step)) this.#add(record);
  }

  get isReplayed(): boolean {
    return this.#required.size === 0;
  }

  get(key: string): StepRecord | undefined {
    return this.#records.get(key);
  }

  has(key: string): boolean {
    return this.#records.has(key);
  }

  /** Returns the key of a step. `isFormer` means that the code accepts another recorded input. */
  identify(parent: Step, name: string, options: IdentityOptions): { key: string; isFormer: boolean } {
    const { was } = options;
    const hashed = options.key === undefined ? undefined : `k${hash(keyText(options.key, "key"))}`;
    if (hashed && parent.count(`${name}@${hashed}`) > 1) {
      throw new Error(`the key "${options.key}" is repeated; each use of a name in a scope needs its own key`);
    }
    const key = `${parent.key}.${name}@${hashed ?? parent.count(name)}`;
    if (was === undefined || was === name || this.has(key)) return { key, isFormer: was === name };
    // Other steps may still have the former name, so it is counted only if it matches.
    const former = hashed ? `${parent.key}.${was}@${hashed}` : parent.nextKey(was);
    if (!this.has(former)) return { key, isFormer: false };
    parent.count(hashed ? `${was}@${hashed}` : was);
    return { key: former, isFormer: true };
  }

  /** True if the code has requested every recorded step inside a block. */
  isReplayedBelow(block: string): boolean {
    const children = this.#children.get(block);
    for (const key of children ?? []) {
      if (this.#required.has(key) || !this.isReplayedBelow(key)) return false;
      // Later calls need not visit it again.
      children?.delete(key);
    }
    return true;
  }

  /** A retired step that may have a new wait's signal. Later results prove nothing, as new code can cause them. */
  retiredConsumerOf(wait: Spec): string | undefined {
    return [...this.retiredWaits].find(([, spec]) => spec.kind !== "await" || !differingField(wait, spec))?.[0];
  }

  take(key: string): StepRecord | undefined {
    const record = this.#records.get(key);
    this.#records.delete(key);
    this.#required.delete(key);
    return record;
  }

  /** The iteration at which a `repeat` resumes: its last finished one, or else the first. */
  firstIteration(repeat: string): number {
    return this.#lastIterations.get(repeat) ?? 1;
  }

  /** Notes a result that arrives during the replay, which happens while a late step runs. */
  update(result: StepRecord): void {
    const record = this.#records.get(result.step);
    if (record || iterationOf(result.step)) this.#records.set(result.step, { ...result, spec: record?.spec });
    this.#waiveChildren(result.step);
  }

  /** The earliest step that the code has not requested, preferably one inside the given block. */
  firstMissing(block?: string): StepRecord {
    const keys = [...this.#required];
    const inside = block ? keys.filter((key) => key.startsWith(`${block}.`) || key.startsWith(`${block}#`)) : [];
    const records = (inside.length > 0 ? inside : keys).map((key) => this.#records.get(key)!);
    return records.reduce((first, next) => ((next.seq || Infinity) < (first.seq || Infinity) ? next : first));
  }

  #isRetired(key: string): boolean {
    const isRetired = (segment: string): boolean => this.retired.includes(segment.slice(0, segment.indexOf("@")));
    return this.retired.length > 0 && key.slice(this.path.length).split(".").some(isRetired);
  }

  /** Returns true if the code has added the step. */
  #add(record: StepRecord): boolean {
    const isOwn = isOwnStep(record.step);
    (isOwn ? this.ownSteps : this.#records).set(record.step, record);
    return !isOwn;
  }

  #require(step: string): void {
    this.#required.add(step);
    for (let key = step, parent; (parent = parentOf(key)).length > this.path.length; key = parent) {
      this.#children.set(parent, (this.#children.get(parent) ?? new Set<string>()).add(key));
    }
  }

  #waiveChildren(scope: string): void {
    for (const key of this.#children.get(scope) ?? []) {
      this.#required.delete(key);
      this.#waiveChildren(key);
    }
  }
}
