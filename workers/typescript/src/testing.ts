import { payloadsOf } from "./blobs/transfer.js";
import { deferrals } from "./deferral.js";
import { Failure } from "./errors.js";
import { decode, encode } from "./json.js";
import { scope } from "./scope.js";
import { type Context, execute, type ExecuteOptions, type TaskDefinition } from "./task.js";

export { DevNode, type DevNodeOptions } from "./dev-node.js";
export { retryAfterMsOf } from "./errors.js";
export { runCase, type TestCase, type TestCaseOptions } from "./functions/test-case.js";

/** The result of `run` for a handler that has deferred its task. */
export class Deferred {
  constructor(readonly token: string) {}
}

/**
 * Runs a task without a node. Input, output and details pass through JSON and validation as in a worker.
 * Returns the output, or throws the Failure that the worker would report.
 * A deferred task returns a `Deferred` with `completionToken`, which defaults to "test".
 */
export async function run(
  task: TaskDefinition,
  input: unknown,
  context: Partial<Context> = {},
  options: ExecuteOptions & { completionToken?: string } = {},
): Promise<unknown> {
  const ctx: Context = {
    task: task.name,
    executionId: "test",
    run: 1,
    workflow: "test",
    workflowVersion: "1.0.0",
    stepId: "test",
    idempotencyKey: "test",
    attempt: 1,
    redelivery: false,
    signal: new AbortController().signal,
    shuttingDown: new AbortController().signal,
    ...context,
    heartbeat: (details) => {
      const stored = details === undefined ? undefined : decode(encode(details));
      context.heartbeat?.(stored);
    },
  };
  const token = options.completionToken ?? "test";
  deferrals.set(ctx, { requestToken: () => Promise.resolve(token) });
  const payloads = payloadsOf(options.blobs);
  const payload = options.blobs ? await payloads.encode(input) : encode(input);
  const outcome = await scope.run({ ctx }, () => execute(task, payload, ctx, options));
  if ("deferred" in outcome) return new Deferred(token);
  if ("output" in outcome) return payloads.load(decode(outcome.output), "output");
  const { errorCode, errorMessage: message, retryable, unknown, retryAfterMs, details } = outcome;
  throw new Failure(errorCode, { message, retryable, unknown, retryAfterMs, details: details && decode(details) });
}
