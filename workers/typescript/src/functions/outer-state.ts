// Tells whether a block may change outer state. Later replays must then enter all finished blocks, not only a sample.
//
// A block shows its own text. The text of a helper that gets the context is known only while it requests a step,
// because it is then on the stack. Until that has happened, the helper counts as a change.
import { callingHelpers } from "./source-line.js";
import { functionAt, withoutLiterals } from "./source-syntax.js";
import { changesOuterState, contextHelpers, helperMayChangeOuterState, mayChangeOuterState } from "./source-text.js";
import type { Step } from "./step.js";

export class OuterState {
  /** True if a block plainly changes outer state. */
  isWritten = false;
  #hasChangingCode = false;
  /** The names of the helpers that the code calls, each with true if its text was read. */
  readonly #helpers = new Map<string, boolean>();
  readonly #places = new Set<string>();
  /** The texts of the helpers that were read. */
  readonly #texts: string[] = [];

  get mayChange(): boolean {
    return this.#hasChangingCode || [...this.#helpers.values()].includes(false);
  }

  onEnter(block: Step, code: unknown): void {
    block.code = code;
    block.writesOuterVariable = changesOuterState(code);
    this.isWritten ||= block.writesOuterVariable;
    this.#hasChangingCode ||= mayChangeOuterState(code);
    this.#expect(contextHelpers(code, "block"));
  }

  /** Call it while the code of the block requests a step. */
  onRequest({ code }: Step): void {
    if (typeof code !== "function" || this.#hasChangingCode || contextHelpers(code, "block").length === 0) return;
    for (const { place, name } of callingHelpers().reverse()) {
      this.#helpers.set(name, true);
      if (this.#places.has(place)) continue;
      this.#places.add(place);
      const text = functionAt(place);
      // An inline callback was read with the function around it, whose variables it may change.
      if (text && [withoutLiterals(String(code)), ...this.#texts].some((outer) => outer.includes(text))) continue;
      this.#texts.push(text);
      this.#hasChangingCode ||= helperMayChangeOuterState(text);
      this.#expect(contextHelpers(text, "helper"));
    }
  }

  #expect(helpers: string[]): void {
    for (const name of helpers) if (!this.#helpers.has(name)) this.#helpers.set(name, false);
  }
}
