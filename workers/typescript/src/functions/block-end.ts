// The entries that end a block.
import { MAX_ERROR_CHARS } from "../session/batch.js";
import { declaredFailure } from "../thrown.js";
import { StepFailed } from "./context.js";
import { isUndecodableSignal, UndecodableResult } from "./decoding.js";
import { iterationOf, type Entry } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

const MAX_CODE_CHARS = 200;

export function returnEntry(replay: Replay, block: Step, value: unknown): Entry {
  return { action: "return", step: block.key, payload: replay.payload("result", value) };
}

/** Undefined if the error fails the activation instead. */
export function failEntry(replay: Replay, block: Step, error: unknown): Entry | undefined {
  const step = block.key;
  if (isUndecodableSignal(error)) {
    // Any sender can cause this error, so it must not undo the work of the function.
    if (!block.parent || block.hasEffects || iterationOf(step)) {
      return void replay.invalid(`${error.message}. Catch the StepFailed of the wait, and redrive.`);
    }
  } else if (error instanceof StepFailed && !(error instanceof UndecodableResult)) {
    return { action: "fail", step, cause: error.step };
  }
  const failure = declaredFailure(error);
  if (!failure) return void replay.onBug(error);
  const [errorCode, errorMessage] = [failure.code.slice(0, MAX_CODE_CHARS), failure.message.slice(0, MAX_ERROR_CHARS)];
  const payload = failure.details === undefined ? undefined : replay.payload("failure", failure.details);
  return { action: "fail", step, errorCode, errorMessage, payload };
}
