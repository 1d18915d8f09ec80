import { inspect } from "node:util";
import { Failure, messageOf } from "./errors.js";
import { decode, encode } from "./json.js";
import { type FailureReport, type Outcome, sdkFailure } from "./outcome.js";
import { type Schema, validate, ValidationError } from "./schema.js";

export interface TaskInfo {
  readonly executionId: string;
  readonly run: number;
  readonly workflow: string;
  readonly workflowVersion: string;
  readonly stepId: string;
  /** Identical for every attempt and redelivery. Pass it to the system that performs the side effect. */
  readonly idempotencyKey: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** This attempt may have been delivered before. */
  readonly redelivery: boolean;
  /** The time at which the attempt times out, by the node's clock. */
  readonly deadline?: Date;
  /** The last heartbeat details of an earlier attempt or delivery. */
  readonly lastDetails?: unknown;
  /** W3C trace context, to be used as the parent of the handler's spans. */
  readonly traceparent?: string;
}

export interface Context extends TaskInfo {
  /** Aborted on cancellation, on timeout and at the end of the shutdown grace period. */
  readonly signal: AbortSignal;
  /** Resets the task's heartbeat timeout and optionally records a checkpoint. */
  readonly heartbeat: (details?: unknown) => void;
}

export type Handler<I, O> = (input: I, ctx: Context) => O | Promise<O>;

export interface TaskDefinition<I = unknown, O = unknown> {
  readonly name: string;
  readonly version: string;
  readonly input?: Schema<I>;
  handler(input: I, ctx: Context): O | Promise<O>;
}

/** Runs one attempt. Every error becomes a failure report. */
export async function execute(task: TaskDefinition, payload: Uint8Array, ctx: Context): Promise<Outcome> {
  let input: unknown;
  let output: unknown;
  try {
    input = await validate(task.input, decode(payload), "input");
  } catch (error) {
    const invalid = error instanceof ValidationError || error instanceof SyntaxError;
    return invalid ? sdkFailure("INVALID_INPUT", error.message) : report(error, ctx.signal);
  }
  try {
    output = await task.handler(input, ctx);
  } catch (error) {
    return report(error, ctx.signal);
  }
  try {
    return { output: encode(output) };
  } catch (error) {
    return sdkFailure("INVALID_OUTPUT", `the output is not JSON: ${messageOf(error)}`);
  }
}

function report(error: unknown, signal: AbortSignal): FailureReport {
  if (!(error instanceof Failure)) {
    if (signal.aborted) return sdkFailure("STOPPED", messageOf(signal.reason));
    // An error's other properties can hold credentials, which must not reach the history.
    return sdkFailure("UNHANDLED_ERROR", error instanceof Error ? String(error.stack ?? error) : inspect(error));
  }
  const { code, message, retryable, unknown, details } = error;
  const failure = { errorCode: code, errorMessage: message, retryable, unknown };
  try {
    return details === undefined ? failure : { ...failure, details: encode(details) };
  } catch (cause) {
    return { ...failure, errorMessage: `${message} (details dropped: ${messageOf(cause)})` };
  }
}
