// Dry runs that follow a form while it is edited.

import { untrack } from "svelte";
import { formatJson } from "./json";
import { resource, type Resource } from "./resource.svelte";

const TYPING_PAUSE_MS = 250;

/** Calls `load` at once, and shortly after each change of the request's content. Without a request there is no data. */
export function watchDryRun<R, T>(
  request: () => R | undefined,
  load: (request: R, signal: AbortSignal) => Promise<T>,
): Resource<T | undefined> {
  const content = $derived(formatJson(request()));
  let isFirst = true;
  return resource(async (signal) => {
    void content;
    const current = untrack(request);
    if (!current) return undefined;
    await new Promise((resolve) => setTimeout(resolve, isFirst ? 0 : TYPING_PAUSE_MS));
    isFirst = false;
    signal.throwIfAborted();
    return load(current, signal);
  });
}
