/** Indexes into the array that the threads share: a count of turns, and the activation whose code runs, or 0. */
export const [TURN_CELL, ACTIVATION_CELL] = [0, 1];
/** Counting checks instead of time keeps a pause of this process from looking like a loop. */
const CHECKS = 10;

export interface WatchdogConfig {
  progress: Int32Array;
  lastOutput: SharedArrayBuffer;
  maxTurnMs: number;
}

/** Reports, once, an activation whose code does not yield. Only another thread can notice that. */
export function watchTurns({ progress, maxTurnMs }: WatchdogConfig, onStuck: (activation: number) => void): void {
  let [lastTurn, checks] = [0, 0];
  const timer = setInterval(() => {
    const [activation, turn] = [Atomics.load(progress, ACTIVATION_CELL), Atomics.load(progress, TURN_CELL)];
    checks = activation !== 0 && turn === lastTurn ? checks + 1 : 0;
    lastTurn = turn;
    if (checks < CHECKS) return;
    clearInterval(timer);
    onStuck(activation);
  }, maxTurnMs / CHECKS).unref();
}
