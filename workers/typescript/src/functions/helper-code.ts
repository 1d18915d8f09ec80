// Reads the code between a wait and the result of its helper, to tell what that does with the signal.
import type { Strand } from "./promise-graph.js";
import { branchMayStoreSignal, callsAfterWait, functionAt, hasStore, returnsValue } from "./source-text.js";
import type { Step } from "./step.js";

/** The parameter of a callback is the signal. Those of a function may refer to outer objects. */
type Code = [text: string, role: "block" | "helper"];

/** The text of a bound function, or of the `resolve` of a promise. */
const OPAQUE = /^function \(\) \{ \[native code\] \}$/;

/** False only if these dependents of the step do nothing but compute their result. */
export function mayStore(step: Step, lineage: Strand[]): boolean {
  const top = lineage.at(-1);
  // The callbacks of a native promise are unknown.
  if (step.mayHaveStoredSignal || (top?.loss && top.loss.member !== top)) return true;
  const helpers = step.callers.map(({ name }) => name);
  return codeOf(step, lineage).some(
    ([text, role]) =>
      OPAQUE.test(text) || branchMayStoreSignal(text, helpers, role) || callsAfterWait(text, helpers, role),
  );
}

/** True if these dependents of the step store or publish something, and then return nothing or only a constant. */
export function isListener(step: Step, lineage: Strand[], { hasPublished }: { hasPublished?: boolean }): boolean {
  const helpers = step.callers.map(({ name }) => name);
  const code = codeOf(step, lineage);
  if (typeof step.code === "function") code.unshift([String(step.code), "helper"]);
  const first = hasPublished ? 0 : code.findIndex(([text, role]) => hasStore(text, helpers, role));
  return first >= 0 && code.slice(first).some(([text]) => !returnsValue(text));
}

/** The callbacks and functions of these dependents of the step, nearest first. An unknown text is empty. */
function codeOf({ callers, group }: Step, lineage: Strand[]): Code[] {
  const groups = new Set([group, ...lineage.map((it) => it.group?.result)]);
  const callbacks = lineage.flatMap(({ callback }) => callback ?? []).map(String);
  const count = lineage.filter((it) => !groups.has(it)).length - callbacks.length;
  const texts = count > 0 ? callers.map(({ place }) => functionAt(place)) : [];
  // A function that is not async has no strand.
  const ends = texts.flatMap((text, index) => (/^async\b/.test(text) ? index + 1 : []));
  const functions = texts.slice(0, ends[count - 1] ?? count);
  return [...callbacks.map((it): Code => [it, "block"]), ...functions.map((it): Code => [it, "helper"])];
}
