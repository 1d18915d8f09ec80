// Describes how the code differs from the journal.
import { BLOCKS, differingField, specOf } from "./journal.js";
import { parentOf, type StepRecord } from "./protocol.js";
import { EFFECTS, type RecordedEffect, UnverifiedEffects } from "./finished-blocks.js";
import type { Replay } from "./replay.js";
import { sourceLine } from "./source-line.js";
import { matchesWithoutNulls, type Spec } from "./spec.js";
import type { Step } from "./step.js";

const IF_MOVED = "If it has moved, let the old code finish this run.";
const IF_UNCHANGED =
  "If the code is unchanged, the block reads an outer variable that skipped blocks change: let it reach the step " +
  "without that variable, for example from the state of its repeat, and redrive.";
const CAUSES =
  "If the code is unchanged, it reads a clock, a random number or other state outside a step; " +
  "`orbit-functions check` looks for that call.";

/** The difference between a step that the code is requesting and its record, if there is one. */
function mismatch(key: string, spec: Spec, recorded: Spec): string | undefined {
  const field = differingField(spec, recorded);
  if (!field) return undefined;
  const show = (of: Spec): string | undefined =>
    field === "digest" ? (of.excerpt ?? (of.digest ? `digest ${of.digest}` : "null")) : of[field];
  const [what, fix] = field === "digest" ? ["input", 'accept it with "was"'] : [field, "retire the name"];
  return (
    `${key} at ${sourceLine()} differs in its ${what}: the code has ${show(spec)}, ` +
    `but ${show(recorded)} was recorded at ${recorded.source}. Restore the code, or ${fix}. ${CAUSES}`
  );
}

/** The message for code that blocks or ends before it has requested a recorded step. */
export function omission(missing: StepRecord, added: Step | undefined, lateResults: Iterable<StepRecord>): string {
  const failed = added ? undefined : [...lateResults].find(({ error }) => error);
  if (failed) {
    return (
      `the late step ${failed.step} has failed with ${failed.error!.code}, and then the code does not request ` +
      `${missing.step}. Catch that failure and redrive, or fail the function with \`orbit redrive --action fail\`.`
    );
  }
  const instead = added ? ` It requests the new step ${added.toString()}.` : "";
  return (
    `the code does not request ${missing.step}, which was recorded at ${specOf(missing).source}.${instead} ` +
    `Declare a new step with "late", a renamed one with "was" and a removed one in "retired". ${CAUSES}`
  );
}

/** The body of an open step would get the new input, but its compensation the recorded one. */
function staleCompensation(key: string, recorded: Spec): string {
  return (
    `${key} at ${sourceLine()} has a new input, but it has not finished, and its compensation would get the recorded ` +
    `input ${recorded.excerpt ?? "null"}. Let the old code finish that step, and then redrive.`
  );
}

export function duplication(late: Step, reason: string): string {
  return (
    `the late step ${late.toString()} could repeat a recorded step. ` +
    `In a trial replay where late steps return null: ${reason}`
  );
}

export function omittedEffect(effect: RecordedEffect): string {
  return (
    `the code no longer requests ${describeEffect(effect)}. ${IF_MOVED} ` +
    'Declare a renamed step with "was" and a removed one in "retired". ' +
    `The block must reach it even if its new steps return null. ${IF_UNCHANGED}`
  );
}

export function passedStep(step: Step): string {
  return (
    `the code requests the new step ${step.toString()} in the finished block ${parentOf(step.key)}, ` +
    "so it would never run. If it has moved there, move it back or let the old code finish this run. " +
    'If this run does not need it, declare it with late: "skip".'
  );
}

export function unverifiedEffect(effect: RecordedEffect): string {
  if (effect.change)
    return `${effect.key}, which was recorded at ${effect.spec.source}, now has another ${effect.change}`;
  return effect.isInRetiredBlock
    ? `${describeEffect(effect)}, is not retired with its block`
    : `a trial replay where new steps return null does not reach ${describeEffect(effect)}`;
}

export function repeatedEffect(added: Step, effect: RecordedEffect): string {
  let advice = effect.isInRetiredBlock ? 'If it is removed, add its name to "retired".' : IF_UNCHANGED;
  if (effect.change === "input or target") {
    advice = `If both are meant to run, retire the recorded name, and rename that step with late: "skip". ${advice}`;
  }
  return `the new step ${added.toString()} could repeat an effect: ${unverifiedEffect(effect)}. ${IF_MOVED} ${advice}`;
}

function describeEffect({ key, spec }: RecordedEffect): string {
  return `${key}, which was recorded at ${spec.source} in the finished block ${parentOf(key)}`;
}

export function lostSignal(wait: Step, retired: string): string {
  return (
    `the retired step ${retired} may consume, or have consumed, the signal for the new step ${wait.toString()}. ` +
    'Declare a replacement with "was" instead of "retired". Give a wait for a further signal its own name as "was".'
  );
}

/** Published values and attributes have no effect, and a property that is null says no more than an absent one. */
function isHarmlessChange({ kind }: Spec, input: string | undefined, recorded: Spec): boolean {
  if (kind === "publish" || kind === "attributes") return true;
  return !!input?.includes("null") && matchesWithoutNulls(input, recorded.digest);
}

/** Reports a step that differs from its record. Its spec takes over the parts in which it may differ. */
export function compareWithRecord(
  replay: Replay,
  step: Step,
  recorded: Spec,
  { input, isFormer, isOpen }: { input?: string; isFormer: boolean; isOpen: boolean },
): void {
  const { key, spec, name } = step;
  spec.source = recorded.source;
  if (BLOCKS.includes(spec.kind)) spec.excerpt = recorded.excerpt;
  if (spec.digest !== recorded.digest && isHarmlessChange(spec, input, recorded)) spec.digest = recorded.digest;
  if (step.isSkipped || step.isPast || replay.options.signalTrial?.mayDiffer(step)) return;
  const difference = mismatch(key, isFormer ? { ...spec, digest: recorded.digest } : spec, recorded);
  const isCompensable = isOpen && recorded.kind === "inline" && !!recorded.compensate;
  if (difference) replay.diverged(difference);
  else if (isCompensable && spec.digest !== recorded.digest) replay.diverged(staleCompensation(key, recorded));
  else if (isFormer && EFFECTS.includes(recorded.kind) && spec.digest !== recorded.digest) {
    // The recorded call may now be elsewhere.
    replay.unverified ??= new UnverifiedEffects([], new Set());
    replay.unverified.add({ key, spec: recorded, isInRetiredBlock: false, change: "input or target", newName: name });
  }
}
