// Tells options from an input in `ctx.step(name, body, value)`.
import { attempt } from "../errors.js";
import type { Compensation, InlineStepOptions } from "./context.js";
import type { Target } from "./definition.js";
import { settingsOf } from "./spec.js";

/** Captures a first parameter that is a plain name. It does not match patterns, defaults and rest parameters. */
const FIRST_PARAMETER = /^(?:async\b\s*)?(?:([\w$]+)\s*=>|(?:function\b)?\s*[\w$]*\s*\(\s*([\w$]*)\s*[,)])/;

/** True if the value names a compensation, or if it looks like options and the body never reads its input. */
export function areOptions(body: unknown, value: unknown): value is InlineStepOptions {
  if (typeof body !== "function" || typeof value !== "object" || !value) return false;
  const { compensate, retry } = value as InlineStepOptions;
  if (isTarget(compensate) || isTarget((compensate as Compensation | undefined)?.target)) return true;
  if (Object.keys(value).length === 0 || "language" in value || "correlationKey" in value) return false;
  const { output, ...others } = value as InlineStepOptions;
  const hasPolicy = (typeof retry === "object" && retry !== null) || Boolean(output?.["~standard"]);
  return (hasPolicy || (output === undefined && !!attempt(() => settingsOf(others)))) && ignoresInput(String(body));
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
