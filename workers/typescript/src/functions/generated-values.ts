// Finds the values that a schema generates, such as a default id or time, by running it twice.
import { isDeepStrictEqual, types } from "node:util";

/** Changes every field of a date. */
const CLOCK_SHIFT_MS = 400 * 86_400_000 + 3_661_001;

export type Path = (string | number)[];

/** Runs synchronous work with a clock that differs from the real one. */
export function withShiftedClock<T>(work: () => T): T {
  const original = Date;
  const now = (): number => original.now() - CLOCK_SHIFT_MS;
  globalThis.Date = new Proxy(original, {
    get: (target, key): unknown => (key === "now" ? now : Reflect.get(target, key)),
    construct: (target, args, subclass) =>
      Reflect.construct(target, args.length > 0 ? args : [now()], subclass) as object,
  });
  try {
    return work();
  } finally {
    globalThis.Date = original;
  }
}

/**
 * The places at which two results of the same work differ. A schema can hold the real `Date.now`, so a time since
 * `startMs` counts too.
 */
export function generatedPaths(first: unknown, second: unknown, startMs: number, path: Path = []): Path[] {
  if (typeof first === "number" && first >= startMs && first <= Date.now()) return [path];
  if (!isRecord(first) || !isRecord(second) || !isDeepStrictEqual(Object.keys(first), Object.keys(second))) {
    return isDeepStrictEqual(first, second) ? [] : [path];
  }
  return Object.keys(first).flatMap((key) => generatedPaths(first[key], second[key], startMs, [...path, key]));
}

export function valueAt(value: unknown, path: Path): unknown {
  return path.reduce((inner, key) => (inner as Record<string, unknown> | undefined)?.[key], value);
}

/** Copies the containers on the path, because a schema may freeze them. A date stays a date. */
export function withValueAt(value: unknown, [key, ...rest]: Path, json: unknown): unknown {
  if (key === undefined) return types.isDate(value) ? new Date(json as string) : json;
  if (!isRecord(value) || !Object.hasOwn(value, key)) return value;
  const copy = (Array.isArray(value) ? [] : Object.create(Object.getPrototypeOf(value) as object)) as object;
  return Object.assign(copy, value, { [key]: withValueAt(value[key], rest, json) });
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && Object.keys(value).length > 0;
}
