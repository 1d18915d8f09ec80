// JSON with exact integers. Node.js 20 gives a reviver no access to a number's text and has no JSON.rawJSON,
// so large integers pass through the built-in parser as strings with an unguessable prefix.
import { randomUUID } from "node:crypto";

const PREFIX = randomUUID();
const PREFIXED_INTEGER = new RegExp(`"${PREFIX}(-?\\d+)"`, "g");
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Parses JSON. Integers outside the safe range become bigints, and an empty payload is null. */
export function decode(bytes: Uint8Array): unknown {
  const text = decoder.decode(bytes) || "null";
  const rounded: unknown = JSON.parse(text);
  if (!/\d{16}/.test(text)) return rounded;
  const quoted = text.replace(STRING_OR_NUMBER, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${PREFIX}${token}"` : token,
  );
  return JSON.parse(quoted, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(PREFIX) ? BigInt(value.slice(PREFIX.length)) : value,
  );
}

/** Serialises a value. Throws for values that JSON.stringify would silently lose, such as NaN or a Map. */
export function encode(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value ?? null, replacer).replace(PREFIXED_INTEGER, "$1"));
}

function replacer(key: string, value: unknown): unknown {
  if (typeof value === "bigint") return `${PREFIX}${value}`;
  const kind = unsupportedKind(value);
  if (kind) throw new TypeError(`${key ? `"${key}"` : "the value"} is ${kind}, which JSON cannot represent`);
  return value;
}

function unsupportedKind(value: unknown): string | undefined {
  if (typeof value === "number" && !Number.isFinite(value)) return String(value);
  if (typeof value === "function" || typeof value === "symbol") return `a ${typeof value}`;
  if (value instanceof Map || value instanceof Set || value instanceof Promise) return `a ${value.constructor.name}`;
  return undefined;
}
