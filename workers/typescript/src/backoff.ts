const INITIAL_MS = 100;
const MAX_MS = 5_000;

/** Exponential backoff with jitter. `retries` starts at 0. */
export function backoffMs(retries: number): number {
  return Math.min(INITIAL_MS * 2 ** retries, MAX_MS) * (0.5 + Math.random() / 2);
}
