import { MAX_TIMER_MS } from "../options.js";

/**
 * Runs a transfer, and rejects once it makes no progress for `limitMs`, or `caller` aborts. The transfer's signal is
 * aborted then, but the rejection does not depend on it: the S3 client does not end every body whose request is gone.
 */
export async function withTimeLimit<T>(
  limitMs: number,
  caller: AbortSignal | undefined,
  transfer: (signal: AbortSignal, onProgress: () => void) => Promise<T>,
): Promise<T> {
  caller?.throwIfAborted();
  const controller = new AbortController();
  const { signal } = controller;
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason as Error));
  });
  const cancel = (): void => controller.abort(caller?.reason);
  const expire = (): void => controller.abort(new Error(`timed out after ${limitMs} ms; see the store's timeoutMs`));
  let timer: NodeJS.Timeout | undefined;
  const restart = (): void => {
    clearTimeout(timer);
    if (!signal.aborted) timer = setTimeout(expire, Math.min(limitMs, MAX_TIMER_MS));
  };
  caller?.addEventListener("abort", cancel);
  restart();
  try {
    return await Promise.race([aborted, transfer(signal, restart)]);
  } finally {
    clearTimeout(timer);
    caller?.removeEventListener("abort", cancel);
  }
}
