// Unit keys and step names. See "Keys" in the language reference.

export const COMPENSATE = "compensate:";

/** The step of a unit: its key without element, iteration, attempt and handler numbers. Activations keep `@`. */
export function stepOf(key: string): string {
  return key.replace(/\[\d+\]|[#~]\d+|(?<!\.)@\w+|(?<=\.@)\d+/g, "");
}

/** The key of the unit that a compensation undoes. */
export function compensatedKey(key: string): string | undefined {
  return key.startsWith(COMPENSATE) ? key.slice(COMPENSATE.length) : undefined;
}

/** The unit that an event's `step` belongs to. The workflow itself and its timers have none. */
export function unitOfEvent(step = ""): string | undefined {
  return step.replace(/^(deadline|grace|start):/, "") || undefined;
}

/** True for the key of a whole step outside any loop, handler or compensation. */
export function isPlainStep(key: string): boolean {
  return /^[\w.]+$/.test(key);
}

/** The name of the enclosing step or handler, or the empty string. */
export function parentOf(step: string): string {
  return step.slice(0, Math.max(0, step.lastIndexOf(".")));
}

/** True for a task that runs the code of a function. */
export function isActivation(key: string): boolean {
  return /\.@\d+$/.test(key);
}

/** True for a step that a function has added. */
export function isAddedStep(key: string): boolean {
  return !key.startsWith(COMPENSATE) && /\.\w+@\w+$/.test(key);
}

/** The key with only the first digits of each hashed user key. */
export function shortKey(key: string): string {
  return key.replace(/(@k[\da-f]{6})[\da-f]{26}/g, "$1…");
}
