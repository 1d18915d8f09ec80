const INTERVAL_MS = 250;
const THRESHOLD_MS = 1_000;

/** Warns, once per task name, about handlers that were running while the event loop was blocked. */
export class BlockMonitor {
  readonly #timer = setInterval(() => this.check(), INTERVAL_MS).unref();
  readonly #reported = new Set<string>();
  #lastCheck = performance.now();

  constructor(
    private readonly runningTasks: () => string[],
    private readonly warn: (message: string) => void,
  ) {}

  /** Must also be called before a task starts or ends, so that a delay is attributed to the right tasks. */
  check(): void {
    const elapsedMs = performance.now() - this.#lastCheck;
    this.#lastCheck += elapsedMs;
    if (elapsedMs < THRESHOLD_MS) return;
    const names = [...new Set(this.runningTasks())];
    if (names.every((name) => this.#reported.has(name))) return;
    for (const name of names) this.#reported.add(name);
    this.warn(
      `the event loop was blocked for ${Math.round(elapsedMs)} ms while running ${names.join(", ")}; ` +
        "move blocking work to a worker thread",
    );
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
