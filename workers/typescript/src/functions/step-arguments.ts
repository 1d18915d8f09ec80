// Tells options from an input in `ctx.step(name, body, value)`.
import { attempt } from "../errors.js";
import type { Compensation, InlineStepOptions } from "./context.js";
import type { Target } from "./definition.js";
import { OPTIONS, settingsOf } from "./spec.js";

/** Options that an inline step does not have. */
const OTHERS = ["language", "correlationKey", "always"];
/** Captures a first parameter that is a plain name. It does not match patterns, defaults and rest parameters. */
const FIRST_PARAMETER = /^(?:async\b\s*)?(?:([\w$]+)\s*=>|(?:function\b)?\s*[\w$]*\s*\(\s*([\w$]*)\s*[,)])/;

/** True if the value names a compensation, or if it looks like options and the body never reads its input. */
export function areOptions(body: unknown, value: unknown): value is InlineStepOptions {
  if (typeof body !== "function" || typeof value !== "object" || !value || Array.isArray(value)) return false;
  // An input may refuse to be read, as a reference to a blob does.
  return attempt(() => looksLikeOptions(body, value)) ?? false;
}

function looksLikeOptions(body: unknown, value: object): boolean {
  const { compensate, retry } = value as InlineStepOptions;
  if (isTarget(compensate) || isTarget((compensate as Compensation | undefined)?.target)) return true;
  const { output } = value as InlineStepOptions;
  if ((typeof retry === "object" && retry !== null) || output?.["~standard"]) return ignoresInput(String(body));
  const names = Object.keys(value);
  const areKnown = names.length > 0 && names.every((name) => Object.hasOwn(OPTIONS, name) && !OTHERS.includes(name));
  return areKnown && ignoresInput(String(body)) && !!settingsOf(value);
}

function isTarget(value: unknown): boolean {
  const target = value as Target | undefined;
  return typeof target?.name === "string" && !!target.version && ("handler" in target || "kind" in target);
}

function ignoresInput(source: string): boolean {
  const match = FIRST_PARAMETER.exec(source);
  if (!match || /\barguments\b|\[native code]/.test(source)) return false;
  const name = match[1] ?? match[2];
  return !name || source.match(/[\w$]+/g)!.filter((word) => word === name).length === 1;
}
