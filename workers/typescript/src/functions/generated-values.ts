// Finds the values that a schema generates, such as a default id or time, by running it twice.
import { isDeepStrictEqual, types } from "node:util";
import { attempt } from "../errors.js";
import { parse, stringify } from "../json.js";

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
export function generatedPaths(first: unknown, second: unknown, startMs: number): Path[] {
  const seen = new Set<unknown>();
  const visit = (a: unknown, b: unknown, path: Path): Path[] => {
    if (typeof a === "number" && a >= startMs && a <= Date.now()) return [path];
    if (!isRecord(a) || !isRecord(b) || !isDeepStrictEqual(Object.keys(a), Object.keys(b))) {
      return isDeepStrictEqual(a, b) || !isRestorable(a) ? [] : [path];
    }
    if (seen.has(a)) return [];
    seen.add(a);
    return Object.keys(a).flatMap((key) => visit(a[key], b[key], [...path, key]));
  };
  return visit(first, second, []);
}

export function valueAt(value: unknown, path: Path): unknown {
  return path.reduce((inner, key) => (inner as Record<string, unknown> | undefined)?.[key], value);
}

/** Copies the containers on the path, because a schema may freeze them. A date stays a date. */
export function withValueAt(value: unknown, [key, ...rest]: Path, json: unknown): unknown {
  if (key === undefined) return types.isDate(value) ? new Date(json as string) : json;
  if (!isRecord(value) || !Object.hasOwn(value, key)) return value;
  return Object.assign(Array.isArray(value) ? [] : {}, value, { [key]: withValueAt(value[key], rest, json) });
}

/** JSON cannot bring back a function or an instance of a class, so those stay as the schema makes them. */
function isRestorable(value: unknown): boolean {
  return types.isDate(value) || attempt(() => isDeepStrictEqual(parse(stringify(value)), value)) === true;
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return Array.isArray(value) || (!!value && Object.getPrototypeOf(value) === Object.prototype);
}
