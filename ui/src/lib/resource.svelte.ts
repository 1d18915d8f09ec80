// Data that a component loads from the node and keeps up to date.

import { untrack } from "svelte";
import { on } from "svelte/events";
import { toApiError, type ApiError } from "./errors";
import { session } from "./session.svelte";

const RETRY_MS = 3000;
/** The pause between polls is at least this many times the duration of the last one, up to a limit. */
const SLOWDOWN = 5;
const MAX_SLOWDOWN_MS = 30_000;

export interface Resource<T> {
  readonly data: T | undefined;
  readonly error: ApiError | undefined;
  /** True during any load but a background poll. */
  readonly loading: boolean;
  /** The time at which `data` arrived. */
  readonly updatedMs?: number;
  refresh(): Promise<void>;
}

type Loader<T> = (signal: AbortSignal) => Promise<T>;

interface Options {
  /** The pause between polls. Without one, only transient errors cause another load. */
  intervalMs?: number | (() => number | undefined);
}

/**
 * Loads data, and again whenever state changes that `loader` reads before its first `await`. Call it while a component
 * initialises. Old data stays during a load. It also stays after an error, unless it belongs to other inputs.
 */
export function resource<T>(loader: Loader<T>, options: Options = {}): Resource<T> {
  return new PolledResource(loader, options);
}

class PolledResource<T> implements Resource<T> {
  data = $state.raw<T>();
  error = $state.raw<ApiError>();
  loading = $state(true);
  updatedMs = $state<number>();

  #loader: Loader<T>;
  #request?: AbortController;
  #inputsChanged = false;
  #destroyed = false;
  #hidden = $state(document.hidden);
  /** Timing of the latest load. Unset while one is in flight. */
  #finished = $state.raw<{ atMs: number; tookMs: number }>();

  constructor(loader: Loader<T>, { intervalMs }: Options) {
    this.#loader = loader;
    $effect(() => {
      this.#inputsChanged = true;
      this.loading = true;
      void this.#load();
    });
    $effect(() => this.#schedule(typeof intervalMs === "function" ? intervalMs() : intervalMs));
    $effect(() => on(document, "visibilitychange", () => (this.#hidden = document.hidden)));
    $effect(() => () => {
      this.#destroyed = true;
      this.#request?.abort();
    });
  }

  refresh = async (): Promise<void> => {
    if (this.#destroyed) return;
    this.loading = true;
    await untrack(() => this.#load());
  };

  #schedule(intervalMs: number | undefined): (() => void) | undefined {
    if (!this.#finished || this.#hidden || session.needsSignIn) return;
    const { atMs, tookMs } = this.#finished;
    let pauseMs;
    // A proxy can also refuse requests that do not open the sign-in dialog, so a 401 needs the pause too.
    if (this.error?.transient || this.error?.status === 401) pauseMs = RETRY_MS;
    else if (intervalMs) pauseMs = Math.max(intervalMs, Math.min(tookMs * SLOWDOWN, MAX_SLOWDOWN_MS));
    else return;
    const timer = setTimeout(() => this.#load(), atMs + pauseMs - performance.now());
    return () => clearTimeout(timer);
  }

  async #load(): Promise<void> {
    this.#request?.abort();
    const { signal } = (this.#request = new AbortController());
    const startMs = performance.now();
    this.#finished = undefined;
    try {
      const data = await this.#loader(signal);
      if (signal.aborted) return;
      this.data = data;
      this.error = undefined;
      this.updatedMs = Date.now();
    } catch (error) {
      if (signal.aborted) return;
      this.error = toApiError(error);
      if (this.#inputsChanged) this.data = undefined;
    }
    this.#inputsChanged = false;
    this.loading = false;
    this.#finished = { atMs: performance.now(), tookMs: performance.now() - startMs };
  }
}
