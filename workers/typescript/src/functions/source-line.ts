// Finds the line of the application's code that requests a step.

const MAX_CACHED_NAMES = 1_000;
const FRAMES = 16;
const caches = new WeakMap<object, Map<string, string>>();

/** The nearest caller outside the SDK, such as `order.js:12`. */
export function sourceLine(): string {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", FRAMES);
  const frames = String(new Error().stack).split("\n");
  Reflect.set(Error, "stackTraceLimit", limit);
  for (const frame of frames) {
    if (frame.includes(__dirname) || frame.includes("node:")) continue;
    const line = /([^/\\( ]{1,120}:\d+):\d+\)?$/u.exec(frame)?.[1];
    if (line) return line;
  }
  return "an unknown line";
}

/** The line at which a function first used this name. Stack traces are too slow to take one for every step. */
export function cachedSourceLine(definition: object, name: string): string {
  let cache = caches.get(definition);
  if (!cache) caches.set(definition, (cache = new Map<string, string>()));
  let line = cache.get(name);
  if (line === undefined) {
    line = sourceLine();
    if (cache.size < MAX_CACHED_NAMES) cache.set(name, line);
  }
  return line;
}
