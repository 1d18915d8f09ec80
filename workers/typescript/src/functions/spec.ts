// Translates the options and the input of an operation into the spec that the engine records.
import crypto from "node:crypto";
import { messageOf } from "../errors.js";
import { canonical, parse, stringify } from "../json.js";
import type { Compensation } from "./context.js";
import type { Target } from "./definition.js";

export interface Spec {
  kind: string;
  target?: string;
  digest?: string;
  source?: string;
  build_id?: string;
  excerpt?: string;
  ms?: number;
  /** Marks a step with `late: "run"`, or an effect that starts during a replay. */
  [setting: string]: unknown;
}

type Conversion = [field: string, convert?: (value: unknown, option: string) => unknown];

const UNIT_MS: Record<string, number> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION_PART = /(\d+(?:\.\d+)?)(ms|s|m|h|d)/g;
const EXCERPT_CHARS = 100;
/** Each further name doubles the digests to try. */
const MAX_NULL_NAMES = 10;

export const RETRY: Record<string, Conversion> = {
  maxAttempts: ["max_attempts"],
  initialDelay: ["initial_delay_ms", durationMs],
  multiplier: ["multiplier"],
  maxDelay: ["max_delay_ms", durationMs],
  jitter: ["jitter"],
  nonRetryable: ["non_retryable", errorCodes],
};

/** Null marks an option that only the SDK reads. The engine checks which kinds of step allow the others. */
export const OPTIONS: Record<string, Conversion | null> = {
  key: null,
  late: null,
  was: null,
  timeout: ["timeout_ms", durationMs],
  queueTimeout: ["queue_timeout_ms", durationMs],
  heartbeatTimeout: ["heartbeat_timeout_ms", durationMs],
  deadline: ["deadline_ms", durationMs],
  language: ["language"],
  always: ["always"],
  correlationKey: ["key", keyText],
  retry: ["retry", (value) => settingsOf(value, RETRY)],
  onFailure: ["suspend", (value, option) => oneOf(value, option, ["fail", "suspend"]) === "suspend"],
  compensate: ["compensate", (value) => compensationSpec(value as Target | Compensation)],
};

export function settingsOf(options: unknown, table = OPTIONS): Record<string, unknown> {
  if (typeof options !== "object" || !options) throw new TypeError(`expected options, but got ${String(options)}`);
  const settings: Record<string, unknown> = {};
  for (const [option, value] of Object.entries(options)) {
    if (!Object.hasOwn(table, option)) throw new TypeError(`unknown option "${option}"`);
    const [field, convert] = table[option] ?? [];
    if (field && value !== undefined) settings[field] = convert ? convert(value, option) : value;
  }
  return settings;
}

export function targetSpec(target: Target): Spec {
  if (!target?.version) {
    throw new TypeError("a target must come from worker.task, worker.function, taskRef or workflowRef");
  }
  return { kind: "kind" in target && target.kind !== "task" ? "workflow" : "task", target: target.name };
}

function compensationSpec(value: Target | Compensation): Spec {
  if (!(value as Compensation | null)?.target) return targetSpec(value as Target);
  const { target, ...options } = value as Compensation;
  return { ...targetSpec(target), ...settingsOf(options) };
}

export function durationMs(value: unknown, option: string): number {
  // A computed duration, such as `due - now`, is negative once it is overdue.
  if (typeof value === "number" && Number.isFinite(value)) return Math.max(0, Math.ceil(value));
  if (typeof value !== "string" || !value || value.replace(DURATION_PART, "")) {
    throw new TypeError(`${option} must be milliseconds or a text such as "1h30m", but is ${String(value)}`);
  }
  const parts = [...value.matchAll(DURATION_PART)];
  return Math.round(parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit!]!, 0));
}

function errorCodes(value: unknown, option: string): unknown {
  if (Array.isArray(value) && value.every((code) => typeof code === "string")) return value;
  throw new TypeError(`${option} must list error codes; only ctx.step and ctx.scope also take error classes`);
}

export function keyText(value: unknown, option: string): string {
  if (typeof value === "string" || typeof value === "bigint" || Number.isSafeInteger(value)) return String(value);
  throw new TypeError(`${option} must be a string or an integer`);
}

export function oneOf(value: unknown, option: string, choices: unknown[]): unknown {
  if (choices.includes(value)) return value;
  throw new TypeError(`${option} must be "${choices.join('" or "')}"`);
}

/** Precedes a `build_id` if a block may change outer state. No request has such an id, so none gets a sample. */
export const UNSAMPLED = "~";

/** The first 32 hex digits of the SHA-256. */
export function hash(text: string): string {
  return crypto.hash("sha256", text).slice(0, 32);
}

/** A hash of JSON that ignores the order of properties. Histories record it, so it must never change. */
export function digestOf(json: string): string | undefined {
  if (json === "null") return undefined;
  return hash(json.includes("{") && json.includes(",") ? canonical(parse(json)) : json);
}

/** True if the input had this digest before its type gained properties that are null. */
export function matchesWithoutNulls(json: string, digest: string | undefined): boolean {
  const value = parse(json);
  const found = new Set<string>();
  withoutNulls(value, (name) => !!found.add(name));
  const names = [...found];
  const matches = (omits: (name: string) => boolean): boolean => hash(canonical(withoutNulls(value, omits))) === digest;
  if (names.length > MAX_NULL_NAMES) return matches(() => true) || names.some((one) => matches((name) => name === one));
  for (let subset = 1; subset < 1 << names.length; subset++) {
    if (matches((name) => (subset & (1 << names.indexOf(name))) > 0)) return true;
  }
  return false;
}

function withoutNulls(value: unknown, omits: (name: string) => boolean): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => withoutNulls(item, omits));
  const kept = Object.entries(value).filter(([name, member]) => member !== null || !omits(name));
  return Object.fromEntries(kept.map(([name, member]) => [name, withoutNulls(member, omits)]));
}

export function excerptOf(json: string): string {
  // The node refuses half of a surrogate pair.
  return json.length <= EXCERPT_CHARS ? json : `${json.slice(0, EXCERPT_CHARS).replace(/[\ud800-\udbff]$/, "")}…`;
}

export function serialise(what: string, value: unknown): string {
  try {
    return stringify(value);
  } catch (cause) {
    throw new TypeError(`its ${what} is not JSON: ${messageOf(cause)}`, { cause });
  }
}

export function withinLimit(what: string, json: string, limit: number): string {
  const bytes = Buffer.byteLength(json);
  if (bytes <= limit) return json;
  const advice = "create it in a step, with the option blobs";
  throw new RangeError(`its ${what} has ${bytes} bytes and the limit is ${limit}; ${advice}`);
}
