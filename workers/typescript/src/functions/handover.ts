// Decides when a worker passes a diverging run on, because a worker with newer code may accept it.
//
// A retry alone is not enough: the node avoids a failed worker for less than the retry's delay. So the worker first
// has the activation dispatched again, which gives the other workers their turns.
import { specOf } from "./journal.js";
import type { ActivationTask, StepRecord } from "./protocol.js";
import { UNSAMPLED } from "./spec.js";

/** The pause before each new dispatch, in which other workers can offer a slot. */
export const HANDOVER_DELAY_MS = 200;
const HANDOVERS_PER_ATTEMPT = 4;
/** The node suspends an activation after this many attempts. */
const ATTEMPTS = 3;
const MAX_REMEMBERED = 10_000;

export function hasOtherBuilds(records: readonly StepRecord[], buildId: string | undefined): boolean {
  return records.some((record) => specOf(record).build_id?.replace(UNSAMPLED, "") !== buildId);
}

export class Handovers {
  readonly #counts = new Map<string, number>();

  /** Counts a handover, unless this worker has made enough of them for this attempt. */
  take({ executionId, run, path, attempt }: ActivationTask): boolean {
    // Too many dispatches fail an attempt with WORKER_LOST. The last error must name the divergence instead.
    if (attempt % ATTEMPTS === 0) return false;
    if (this.#counts.size === MAX_REMEMBERED) this.#counts.clear();
    const key = JSON.stringify([executionId, run, path, attempt]);
    const count = (this.#counts.get(key) ?? 0) + 1;
    if (count > HANDOVERS_PER_ATTEMPT) this.#counts.delete(key);
    else this.#counts.set(key, count);
    return count <= HANDOVERS_PER_ATTEMPT;
  }
}
