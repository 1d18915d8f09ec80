// These are functions because users implement and extend Context, so that interface cannot gain members.
import { Failure } from "./errors.js";
import type { Context } from "./task.js";

interface Deferral {
  requestToken: () => Promise<string>;
  hasToken?: boolean;
  requested?: boolean;
}

/** @internal */
export const deferrals = new WeakMap<Context, Deferral>();

/**
 * Requests a secret with which an outside system can complete or fail this attempt.
 * Every delivery of the attempt gets the same one. Transient errors are retried for 30 s.
 */
export async function completionToken(ctx: Context): Promise<string> {
  const deferral = deferralOf(ctx);
  const token = await deferral.requestToken();
  deferral.hasToken = true;
  return token;
}

/**
 * Leaves the task open when the handler returns: its slot is freed, and its output is ignored.
 * Throws the failure NO_COMPLETION_TOKEN unless `completionToken` has succeeded.
 * The result is undefined, typed so that `return defer(ctx)` fits any handler.
 */
export function defer<Output = never>(ctx: Context): Output {
  const deferral = deferralOf(ctx);
  if (!deferral.hasToken) {
    const message = "get the completion token and hand it over before deferring the task";
    throw new Failure("NO_COMPLETION_TOKEN", { message, retryable: false, unknown: true });
  }
  deferral.requested = true;
  return undefined as Output;
}

function deferralOf(ctx: Context): Deferral {
  const deferral = deferrals.get(ctx);
  if (!deferral) throw new TypeError("pass the context that the handler got from a worker or from orbit-sdk/testing");
  return deferral;
}
