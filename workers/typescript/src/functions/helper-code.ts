// Reads the code that receives the result of a wait, to tell whether it stores the signal.
import { functionAt } from "./source-syntax.js";
import { branchMayStoreSignal, callsAfterWait, mayCollect, storesOf } from "./source-text.js";
import type { Step } from "./step.js";

/** The parameter of a callback is the signal. Those of a function may refer to outer objects. */
type Code = [text: string, role: "block" | "helper"];

/** The text of a bound function, or of the `resolve` of a promise. */
const OPAQUE = /^function \(\) \{ \[native code\] \}$/;

/** False only if all code that has received the result is known, and does nothing but compute its own. */
export function mayStore(step: Step): boolean {
  const readers = step.work?.readers();
  if (!readers || step.mayHaveStoredSignal || step.listeners > 1) return true;
  // The callback of a native promise is known only as part of the function that has passed it.
  if ([...readers].some(({ hasCallback, creator }) => hasCallback && !(creator && readers.has(creator)))) return true;
  const helpers = step.callers.map(({ name }) => name);
  return codeOf(step).some(
    ([text, role]) =>
      OPAQUE.test(text) || branchMayStoreSignal(text, helpers, role) || callsAfterWait(text, helpers, role),
  );
}

/**
 * The outer variables in which this code plainly stores something, or undefined if it has no such statement. `around`
 * has the code that may declare the functions which it calls for that.
 */
export function storedNames(step: Step, around: unknown[]): string[] | undefined {
  const helpers = step.callers.map(({ name }) => name);
  const stores = codeWithBodies(step).flatMap(([text, role]) => storesOf(text, role, { helpers, around }));
  return stores.length > 0 ? stores.flat() : undefined;
}

/** Like `storedNames`, but undefined only if this code can keep no more than its newest signal. */
export function collectionsOf(step: Step, around: unknown[]): string[] | undefined {
  const helpers = step.callers.map(({ name }) => name);
  const collects = ([text, role]: Code): boolean => OPAQUE.test(text) || mayCollect(text, helpers, role);
  const isKnown = step.listeners > 0 && !codeWithBodies(step).some(collects);
  return isKnown ? undefined : (storedNames(step, around) ?? []);
}

/** A key that is equal for two steps whose results reach the same code. */
export function receiversOf(step: Step): string {
  return codeWithBodies(step).join();
}

function codeWithBodies(step: Step): Code[] {
  return [...step.bodies.map((body): Code => [String(body), "block"]), ...codeOf(step)];
}

/** The callback of the step, the functions that get its result, and those between them. An unknown text is empty. */
function codeOf({ callers, work, strand }: Step): Code[] {
  const readers = [...(work?.readers() ?? [])].flatMap(({ place }) => place ?? []);
  const between = callers.slice(0, callers.findLastIndex(({ place }) => readers.includes(place)) + 1);
  const places = new Set([...between.map(({ place }) => place), ...readers]);
  const functions = [...places].map((place): Code => [functionAt(place), "helper"]);
  const callback = strand?.callback;
  return typeof callback === "function" ? [[String(callback), "block"], ...functions] : functions;
}
