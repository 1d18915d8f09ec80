// Decodes inputs and results with their schemas, so that every replay gets the same value.
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../errors.js";
import { parse } from "../json.js";
import { type Schema, validate, ValidationError } from "../schema.js";
import { scope } from "../scope.js";
import { StepFailed } from "./context.js";
import type { SignalRef } from "./definition.js";
import { generatedPaths, type Path, valueAt, withShiftedClock, withValueAt } from "./generated-values.js";
import { opaque } from "./opaque-references.js";
import type { Replay } from "./replay.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

/** A value to decode: the result of `step`, which is in `block`, or else the function's input. */
export interface Source {
  replay: Replay;
  block: Step;
  step: string;
}

/** Values that the schema generates are recorded in a step of the block, before the code can use them. */
export async function decode(source: Source, schema: Schema<unknown>, value: unknown, root: string): Promise<unknown> {
  const { replay, block, step } = source;
  const key = `${block.key}.defaults@g${hash(step)}`;
  // A schema may read the clock, which the guards refuse in function code.
  const run = (): Promise<unknown> =>
    scope.run({ ...scope.getStore(), code: undefined }, () => validate(schema, value, root));
  const startMs = Date.now();
  const decoded = await run();
  let json = replay.journal.ownSteps.get(key)?.payload;
  if (json === undefined) {
    if (isDeepStrictEqual(decoded, value)) return decoded;
    // The schema may accept only times in a range.
    const paths = generatedPaths(decoded, await withShiftedClock(run).catch(run), startMs);
    if (paths.length === 0) return decoded;
    const known = replay.options.generatedValues;
    const id = JSON.stringify([replay.invocation.seed, key, replay.payload(root, value, Infinity), paths]);
    json =
      known?.get(id) ??
      replay.payload(
        "defaults",
        paths.map((path) => [path, valueAt(decoded, path)]),
      );
    known?.set(id, json);
    // A `SignalTrial` needs it.
    if (!block.parent || replay.transcript.isComplete)
      replay.journal.ownSteps.set(key, { step: key, seq: 0, payload: json });
    replay.outbox.push(block, { action: "add", step: key, spec: '{"kind":"value"}', payload: json });
  }
  return (parse(json) as [Path, unknown][]).reduce((whole, [path, part]) => withValueAt(whole, path, part), decoded);
}

export async function decodeSignal(source: Source, signal: SignalRef | undefined, payload: unknown): Promise<unknown> {
  if (!signal?.payload) return opaque(payload);
  try {
    return await decode(source, signal.payload, payload, signal.name);
  } catch (error) {
    if (!(error instanceof ValidationError || error instanceof SyntaxError)) throw error;
    const message = `the signal of ${source.step} does not match its schema: ${messageOf(error)}`;
    throw new StepFailed(source.step, "INVALID_INPUT", { message, details: { undecodable_signal: signal.name } });
  }
}

/** The schema refuses the result of a race's direct call. The race has succeeded, so it is the cause of no failure. */
export class UndecodableResult extends StepFailed {}

/** It goes by the details, so that it also holds for the failure of a scope that has passed the error on. */
export function isUndecodableSignal(error: unknown): error is StepFailed {
  return error instanceof StepFailed && !!(error.details as { undecodable_signal?: string } | null)?.undecodable_signal;
}
