import type { FunctionDefinition } from "./definition.js";

const QUICK_MS = 50;
const SMOOTHING = 16;

/** For each function, a moving average of the slowest body of its activations. */
export class BodyTimes {
  readonly #averagesMs = new Map<FunctionDefinition, number>();

  get areAllQuick(): boolean {
    return [...this.#averagesMs.values()].every((ms) => ms < QUICK_MS);
  }

  /** False until an activation has ended, because a slow step may follow quick ones. */
  areQuick(definition: FunctionDefinition): boolean {
    return (this.#averagesMs.get(definition) ?? Infinity) < QUICK_MS;
  }

  record(definition: FunctionDefinition, slowestMs: number): void {
    const average = this.#averagesMs.get(definition) ?? slowestMs;
    this.#averagesMs.set(definition, average + (slowestMs - average) / SMOOTHING);
  }
}
