// The retry rules that the worker applies itself: error classes, and the attempts of a scope.
import { attempt, Failure } from "../errors.js";
import type { Handler } from "../task.js";
import { declaredFailure, describe, stackOf } from "../thrown.js";
import type { BodyOptions, ErrorClass, FunctionContext, RetryOptions } from "./context.js";
import { RETRY, settingsOf } from "./spec.js";

/** The `excerpt` of a scope whose code runs in the scopes `attempt@1`, `attempt@2` and so on. */
export const HAS_ATTEMPTS = "retry";
/** Those of the engine. */
const DEFAULTS = { max_attempts: 3, initial_delay_ms: 1_000, multiplier: 2, max_delay_ms: 60_000, jitter: 0.1 };
const RANGES = { max_attempts: [1, 10_000], multiplier: [1, 1_000], jitter: [0, 1] } as const;

type Policy = typeof DEFAULTS & { non_retryable?: string[]; classes: ErrorClass[] };

/** Separates the error classes from the settings that the engine knows. */
export function splitRetry(retry: BodyOptions["retry"]): [RetryOptions | undefined, ErrorClass[]] {
  const excluded: unknown = retry?.nonRetryable;
  if (!Array.isArray(excluded)) return [retry as RetryOptions | undefined, []];
  const isClass = (item: unknown): item is ErrorClass => typeof item === "function" && !!item.prototype;
  return [{ ...retry, nonRetryable: excluded.filter((item) => !isClass(item)) as string[] }, excluded.filter(isClass)];
}

/** Makes the errors of these classes final. They keep the code and the outcome that they would have had. */
export function withFinalErrors(
  body: Handler<unknown, unknown>,
  classes: ErrorClass[],
  { stackTraces = true }: { stackTraces?: boolean },
): Handler<unknown, unknown> {
  if (classes.length === 0) return body;
  return async (input, task) => {
    try {
      return await body(input, task);
    } catch (error) {
      if (!classes.some((type) => error instanceof type)) throw error;
      const details = stackTraces ? { stack: stackOf(error) } : undefined;
      const unhandled = { code: "UNHANDLED_ERROR", message: describe(error), unknown: true, details };
      const { code, ...fields } = declaredFailure(error) ?? unhandled;
      throw new Failure(code, { ...fields, retryable: false });
    }
  };
}

export function scopePolicy(retry: BodyOptions["retry"]): Policy {
  const [settings = { maxAttempts: 1 }, classes] = splitRetry(retry);
  const policy = { ...DEFAULTS, ...settingsOf(settings, RETRY), classes };
  for (const [field, [min, max]] of Object.entries(RANGES)) {
    const value = policy[field as keyof typeof RANGES];
    if (!(value >= min && value <= max)) throw new RangeError(`\`${field}\` is from ${min} to ${max}`);
  }
  return policy;
}

/** The code of a scope with `retry`. The engine compensates each failed attempt before it reports the failure. */
export async function runAttempts(ctx: FunctionContext, body: () => unknown, policy: Policy): Promise<unknown> {
  for (let number = 1; ; number++) {
    let failForGood: (error: unknown) => void;
    const finalError = new Promise<never>((_, reject) => (failForGood = reject));
    // The class of an error is not recorded, so such an error fails the outer scope directly.
    const guarded = async (): Promise<unknown> => {
      try {
        return await body();
      } catch (error) {
        if (!(error instanceof Failure && policy.classes.some((type) => error instanceof type))) throw error;
        failForGood(error);
        return new Promise(() => {});
      }
    };
    // The SDK judges a block by its text.
    guarded.toString = () => String(body);
    const outcome = ctx.scope("attempt", guarded).then(
      (value) => ({ value }),
      (error: Failure) => ({ error }),
    );
    const result = await Promise.race([outcome, finalError]);
    if ("value" in result) return result.value;
    if (number >= policy.max_attempts || isExcluded(result.error, policy)) throw result.error;
    const delayMs = Math.min(policy.initial_delay_ms * policy.multiplier ** (number - 1) || 0, policy.max_delay_ms);
    await ctx.sleep("backoff", delayMs * (1 + policy.jitter * ctx.random("jitter")));
  }
}

/** A step's failure has no class, but shows it: in the message of an unhandled error, or as the class's own code. */
function isExcluded({ code, message }: Failure, { non_retryable: codes = [], classes }: Policy): boolean {
  const isOf = (type: ErrorClass): boolean =>
    type.prototype instanceof Failure
      ? attempt(() => (Reflect.construct(type, []) as Failure).code) === code
      : code === "UNHANDLED_ERROR" && message.split(/[:;]/)[0] === type.name;
  return codes.includes(code) || classes.some(isOf);
}
