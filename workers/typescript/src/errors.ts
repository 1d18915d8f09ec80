import { types } from "node:util";

export interface FailureOptions extends ErrorOptions {
  /** Defaults to the code. */
  message?: string;
  /** Another attempt might succeed. Defaults to true. */
  retryable?: boolean;
  /** The side effect may have happened, so the step is compensated. Defaults to false. */
  unknown?: boolean;
  /** Any JSON value. */
  details?: unknown;
  /** Minimum delay before the next attempt. Orbit caps it at one hour. Ignored unless it is positive. */
  retryAfterMs?: number;
}

/** Kept outside Failure: a property could collide with a subclass's, and a #private one would make the type nominal. */
const retryDelays = new WeakMap<Failure, number>();

/** Thrown by a handler to fail the attempt with a code that the workflow can branch on. */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly retryable: boolean;
  readonly unknown: boolean;
  readonly details: unknown;

  constructor(
    readonly code: string,
    options: FailureOptions = {},
  ) {
    super(options.message ?? code, options);
    if (typeof code !== "string") throw new TypeError("a failure's code must be a string");
    this.retryable = Boolean(options.retryable ?? true);
    this.unknown = Boolean(options.unknown);
    this.details = options.details;
    if (options.retryAfterMs !== undefined) retryDelays.set(this, options.retryAfterMs);
  }
}

/** The delay given to the failure's constructor, in whole milliseconds, or 0 if there is no usable one. */
export function retryAfterMsOf(failure: Failure): number {
  const ms = attempt(() => Number(retryDelays.get(failure))) ?? 0;
  return ms > 0 ? Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER) : 0;
}

/** A failed request. The code is Orbit's error code, or else the name of the gRPC status. */
export class OrbitError extends Error {
  override readonly name = "OrbitError";

  constructor(
    readonly code: string,
    message: string,
  ) {
    super(`${code}: ${message}`);
  }
}

/** An execution that failed, timed out or was cancelled. */
export class ExecutionError extends Error {
  override readonly name = "ExecutionError";
  /** The execution's error code, or its status if it has no error. */
  readonly code: string;
  readonly details: unknown;

  constructor(
    readonly executionId: string,
    readonly status: string,
    error?: { code: string; message: string; details?: unknown },
  ) {
    super(`execution ${executionId} ended as ${status}${error ? `: ${error.code}: ${error.message}` : ""}`);
    this.code = error?.code ?? status;
    this.details = error?.details;
  }
}

/** The result of `read`, or undefined if it throws. Getters and proxies can make any access to an error throw. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Also recognises the errors of other realms, such as those of Node.js itself under Jest. */
export function isError(value: unknown): value is Error {
  return types.isNativeError(value) || attempt(() => value instanceof Error) === true;
}

/** The type of any thrown value. Never throws. */
export function typeOf(value: unknown): string {
  if (value === null) return "null";
  if (typeof value !== "object") return typeof value;
  const name = attempt(() => isError(value) && value.name !== "Error" && value.name);
  const names = [name, attempt(() => (Object.getPrototypeOf(value) as object).constructor.name)];
  return names.find((candidate): candidate is string => typeof candidate === "string" && candidate !== "") ?? "Object";
}

/** The message of any thrown value. An object that is not an error gives only its type. Never throws. */
export function messageOf(error: unknown): string {
  if (Object(error) !== error) return String(error);
  const message = attempt(() => isError(error) && error.message);
  return typeof message === "string" ? message : typeOf(error);
}
