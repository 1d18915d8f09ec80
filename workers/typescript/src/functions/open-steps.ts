import type { Step } from "./step.js";

/** The requested steps whose results the code has not seen, with counts that would otherwise need a scan. */
export class OpenSteps {
  /** Inline steps whose bodies are running. */
  readonly running = new Set<Step>();
  readonly late = new Set<Step>();
  readonly #steps = new Map<string, Step>();
  #entered = 0;
  #inline = 0;
  #longSleeps = 0;
  #timed = 0;

  /** The number of steps that can get a result without further code. */
  get waiting(): number {
    return this.#steps.size - this.#entered;
  }

  /** The number of inline steps that may need a dispatch. */
  get undispatched(): number {
    return this.#inline - this.running.size;
  }

  get hasTimedBodies(): boolean {
    return this.#timed > 0;
  }

  get areLongSleeps(): boolean {
    return this.#longSleeps === this.waiting;
  }

  get(key: string): Step | undefined {
    return this.#steps.get(key);
  }

  some(predicate: (step: Step) => boolean): boolean {
    for (const step of this.#steps.values()) if (predicate(step)) return true;
    return false;
  }

  filter(predicate: (step: Step) => boolean): Step[] {
    return [...this.#steps.values()].filter(predicate);
  }

  /** True if only this step and the scopes around it are open. */
  isAlone(step: Step): boolean {
    return this.#steps.size === step.depth && this.#steps.has(step.key);
  }

  add(step: Step): void {
    this.#steps.set(step.key, step);
    step.parent?.block?.open.add(step);
    if (step.lateRoot) this.late.add(step);
    if (step.inline) this.#inline++;
    if (step.isTimed) this.#timed++;
    if (step.isLongSleep) this.#longSleeps++;
  }

  delete(step: Step): void {
    this.leave(step);
    this.#steps.delete(step.key);
    step.parent?.block?.open.delete(step);
    this.late.delete(step);
    this.running.delete(step);
    if (step.inline) this.#inline--;
    if (step.isTimed) this.#timed--;
    if (step.isLongSleep) this.#longSleeps--;
    step.inline = undefined;
  }

  enter(step: Step): void {
    step.block = { open: new Set(), counts: new Map(), ignored: new Set(), suspensions: new Set(), signals: new Set() };
    step.isEntered = true;
    this.late.delete(step);
    if (step.parent) this.#entered++;
  }

  /** Drops the steps inside a block, so that its code never continues. */
  leave(step: Step): void {
    if (!step.block) return;
    for (const child of step.block.open) this.delete(child);
    step.block = undefined;
    if (step.lateRoot) this.late.add(step);
    if (step.parent) this.#entered--;
  }
}
