// JSON with exact integers.
import { types } from "node:util";
import { isError, typeOf } from "./errors.js";

// The linter's TypeScript 6 does not declare `rawJSON`.
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => object };
/** Matches before every unsafe integer, but not in most ids that are strings of digits. */
const LONG_NUMBER = /(?:^|[\s:,[])-?\d{16}/;
const BINARY_ADVICE =
  "; encode binary data as base64 text, or send a Buffer from a step or client with the option blobs";
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Parses JSON. Integers outside the safe range become bigints, and an empty payload is null. */
export function decode(bytes: Uint8Array): unknown {
  return parse(textOf(bytes));
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Like `decode`, for text. */
export function parse(json: string): unknown {
  const text = json || "null";
  return JSON.parse(text, LONG_NUMBER.test(text) ? reviver : undefined);
}

function reviver(_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value;
}

/** Serialises a value. Throws for values that JSON.stringify would silently lose, such as NaN or a Map. */
export function encode(value: unknown): Uint8Array {
  return encoder.encode(stringify(value));
}

/** Like `encode`, to text. */
export function stringify(value: unknown): string {
  return JSON.stringify(value ?? null, replacer);
}

/** Serialises parsed JSON with sorted keys. Recorded hashes depend on it, so it must never change. */
export function canonical(value: unknown): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  const member = (key: string): string => `${JSON.stringify(key)}:${canonical(value[key as keyof object])}`;
  return `{${Object.keys(value).sort().map(member).join()}}`;
}

function replacer(this: Record<string, unknown>, key: string, value: unknown): unknown {
  if (typeof value === "bigint") return rawJSON(String(value));
  // The value has passed through toJSON, which turns an invalid date into null.
  const kind = value === null && types.isDate(this[key]) ? "an invalid Date" : unsupportedKind(value);
  if (!kind) return value;
  const isBinary = ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value) || value instanceof Blob;
  const advice = isBinary ? BINARY_ADVICE : "";
  throw new TypeError(`${key ? `"${key}"` : "the value"} is ${kind}, which JSON cannot represent${advice}`);
}

function unsupportedKind(value: unknown): string | undefined {
  if (typeof value === "number" && !Number.isFinite(value)) return String(value);
  if (typeof value === "function" || typeof value === "symbol") return `a ${typeof value}`;
  if (typeof value !== "object" || value === null) return undefined;
  if (types.isBoxedPrimitive(value)) return unsupportedKind(value.valueOf());
  if (Array.isArray(value)) {
    return value.length === 0 && Object.keys(value).length > 0 ? "an array with only named properties" : undefined;
  }
  return hidesContent(value) ? `an instance of ${typeOf(value)}` : undefined;
}

/** True for an object whose content is not in its enumerable properties, which are all that JSON keeps. */
function hidesContent(value: object): boolean {
  if (isError(value) || ArrayBuffer.isView(value) || types.isMap(value) || types.isSet(value)) return true;
  if (Symbol.asyncIterator in value || typeof (value as { then?: unknown }).then === "function") return true;
  if (Object.keys(value).length > 0) return false;
  return Object.prototype.toString.call(value) !== "[object Object]" || Symbol.iterator in value || hasGetters(value);
}

function hasGetters(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (!prototype) return false;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return members.some(([name, member]) => name !== "__proto__" && "get" in member) || hasGetters(prototype);
}
