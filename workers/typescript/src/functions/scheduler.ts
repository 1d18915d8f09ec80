import { ACTIVATION_CELL, TURN_CELL } from "../session/watchdog.js";
import type { Replay } from "./replay.js";

/** Turns between two passes of the event loop. */
const SLICE_TURNS = 256;
// Fake timers may replace the global one.
const { queueMicrotask } = globalThis;

export interface Runnable {
  readonly id: number;
  /** Returns the code if it has a turn. Otherwise it sends what is due. */
  advance(): Replay | undefined;
}

/**
 * Runs the code until it blocks. A tick that a microtask queues runs after all other microtasks, and before any timer
 * or I/O. Code that waits for those therefore always continues outside its turn, where it is detected.
 */
export function runTurn(replay: Replay, onBlocked: () => void, onYield?: () => void): void {
  replay.beginTurn();
  const end = (): void => {
    replay.endTurn();
    if (!replay.isSettling) return onBlocked();
    onYield?.();
    // Node.js reports unhandled rejections only when no tick is left.
    setImmediate(() => {
      replay.settle();
      onBlocked();
    });
  };
  // The promise hooks would keep each `then` of a shared promise.
  queueMicrotask(() => process.nextTick(end));
}

/** Runs a turn outside the executor of a promise, which the promise hooks would take for one of the code. */
export function takeTurn(replay: Replay): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  runTurn(replay, resolve);
  return promise;
}

/** Runs the turns of a worker's functions one at a time, so that the watchdog can name one that never ends. */
export class Scheduler {
  readonly #due = new Set<Runnable>();
  #isScheduled = false;

  constructor(
    private readonly progress: Int32Array,
    private readonly afterSlice: () => void,
  ) {}

  wake(runnable: Runnable): void {
    this.#due.add(runnable);
    this.#schedule();
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(() => this.#run(this.#due.values(), SLICE_TURNS));
    this.#isScheduled = true;
  }

  #run(due: Iterator<Runnable, undefined>, turns: number): void {
    Atomics.store(this.progress, ACTIVATION_CELL, 0);
    for (let runnable; turns > 0 && (runnable = due.next().value);) {
      this.#due.delete(runnable);
      const replay = runnable.advance();
      if (!replay) continue;
      this.#due.add(runnable);
      Atomics.add(this.progress, TURN_CELL, 1);
      Atomics.store(this.progress, ACTIVATION_CELL, runnable.id);
      return runTurn(
        replay,
        () => this.#run(due, turns - 1),
        () => Atomics.store(this.progress, ACTIVATION_CELL, 0),
      );
    }
    this.#isScheduled = false;
    this.afterSlice();
    if (this.#due.size > 0) this.#schedule();
  }
}
