import { BlobError, type Blobs } from "./blobs/transfer.js";
import { deferrals } from "./deferral.js";
import { Failure, messageOf } from "./errors.js";
import type { Interceptor } from "./interceptor.js";
import { decode, encode } from "./json.js";
import { type FailureReport, type Outcome, sdkFailure } from "./outcome.js";
import { type Schema, validate, ValidationError } from "./schema.js";
import { declaredFailure, describe, stackOf } from "./thrown.js";

/** @internal Time that a cancelled handler gets before the worker gives up on it. */
export const CLEANUP_MS = 2_000;

/**
 * The cause of an aborted `signal`:
 * - `timeout`: the attempt's time is up.
 * - `requested`: the node cancelled the task for any other reason.
 * - `shutdown`: the grace period ended, or a node refused the worker. The handler has 2 seconds for a last `heartbeat`.
 * - `uncaught`: a callback of the handler threw, or a promise that it did not await was rejected.
 */
export type CancelReason = "timeout" | "requested" | "shutdown" | "uncaught";

export interface TaskInfo {
  /** Task name. The SDK always sets it; a context that a test builds may omit it. */
  readonly task?: string;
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
  /** Set when `signal` is aborted. The first reason stays. */
  readonly cancelReason?: CancelReason;
  /** Aborted when the shutdown grace period begins. It cancels nothing. The SDK always sets it. */
  readonly shuttingDown?: AbortSignal;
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

export interface ExecuteOptions {
  /** Wrap each attempt. The first is the outermost. */
  interceptors?: readonly Interceptor[];
  /** Puts up to 8 KiB of an unhandled error's stack trace into the failure's `details`. Defaults to true. */
  stackTraces?: boolean;
  /** Keeps large and binary fields outside Orbit. */
  blobs?: Blobs;
}

/** @internal The input of each attempt as the node sent it, and the worker's option `blobs`. */
export const sources = new WeakMap<Context, { payload: Uint8Array; blobs?: Blobs }>();

/** Runs one attempt. Every error becomes a failure report. */
export async function execute(
  task: TaskDefinition,
  payload: Uint8Array,
  ctx: Context,
  options: ExecuteOptions,
): Promise<Outcome> {
  const handle = (options.interceptors ?? []).reduceRight<(input: unknown) => Promise<unknown>>(
    (next, interceptor) => async (input) => (interceptor.task ? interceptor.task(input, ctx, next) : next(input)),
    async (input) =>
      task.handler(task.input ? await checkInput(() => validate(task.input, input, "input")) : input, ctx),
  );
  const { blobs } = options;
  sources.set(ctx, { payload, blobs });
  let input: unknown, output: unknown;
  try {
    input = await checkInput(() => (blobs ? blobs.load(decode(payload), "input", ctx.signal) : decode(payload)));
  } catch (error) {
    return error instanceof BlobError ? error.report : report(error, ctx.signal, options);
  }
  try {
    output = await handle(input);
  } catch (error) {
    return report(error, ctx.signal, options);
  }
  if (deferrals.get(ctx)?.requested) return { deferred: true };
  try {
    return { output: blobs ? await blobs.encode(output, ctx.signal) : encode(output) };
  } catch (error) {
    // The handler has had its effect.
    if (error instanceof BlobError) return { ...error.report, unknown: true };
    return sdkFailure("INVALID_OUTPUT", `the output is not JSON: ${messageOf(error)}`);
  }
}

/** @internal Turns a validation error into the failure INVALID_INPUT. */
export async function checkInput(read: () => unknown): Promise<unknown> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof ValidationError || error instanceof SyntaxError)) throw error;
    throw new Failure("INVALID_INPUT", { message: error.message, retryable: false });
  }
}

/** The failure to report for a thrown value. Never throws. */
export function report(error: unknown, signal: AbortSignal, { stackTraces = true }: ExecuteOptions): FailureReport {
  const declared = declaredFailure(error);
  if (!declared) {
    if (signal.aborted) return sdkFailure("STOPPED", messageOf(signal.reason));
    const stack = stackOf(error);
    const details = stack && stackTraces ? encode({ stack }) : undefined;
    return { ...sdkFailure("UNHANDLED_ERROR", describe(error)), details, stack };
  }
  const { code, message, retryable, unknown, details, retryAfterMs } = declared;
  const failure = { errorCode: code, errorMessage: message, retryable, unknown, retryAfterMs };
  try {
    return details === undefined ? failure : { ...failure, details: encode(details) };
  } catch (cause) {
    return { ...failure, errorMessage: `${message} (details dropped: ${messageOf(cause)})` };
  }
}
