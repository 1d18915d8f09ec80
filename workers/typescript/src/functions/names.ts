// Turns the names that code gives to steps into step ids. Histories record the result, so it must never change.
import { hash } from "./spec.js";

const STEP_ID = /^[a-z_][a-z0-9_]{0,63}$/;
const WORD_START = /(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g;
const MAX_CHARS = 64;
const HASH_CHARS = 8;

/** `sendEmail` and `send-email` become `send_email`. A valid id stays as it is. */
export function stepId(name: unknown): string {
  if (typeof name !== "string" || !name) throw new TypeError("a step's name must be a text that is not empty");
  if (STEP_ID.test(name)) return name;
  const id = name.replace(WORD_START, "_").replace(/\W/gu, "_").replace(/^\d/, "_$&").toLowerCase();
  if (id.length <= MAX_CHARS && !/\P{ASCII}/u.test(name)) return id;
  return `${id.slice(0, MAX_CHARS - HASH_CHARS - 1)}_${hash(name).slice(0, HASH_CHARS)}`;
}
