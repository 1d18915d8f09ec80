import { Failure } from "./errors.js";
import { decode, encode } from "./json.js";
import { type Context, execute, type TaskDefinition } from "./task.js";

/**
 * Runs a task without a node. Input, output and details pass through JSON and validation as in a worker.
 * Returns the output, or throws the Failure that the worker would report.
 */
export async function run(task: TaskDefinition, input: unknown, context: Partial<Context> = {}): Promise<unknown> {
  const outcome = await execute(task, encode(input), {
    executionId: "test",
    run: 1,
    workflow: "test",
    workflowVersion: "1.0.0",
    stepId: "test",
    idempotencyKey: "test",
    attempt: 1,
    redelivery: false,
    signal: new AbortController().signal,
    ...context,
    heartbeat: (details) => {
      const stored = details === undefined ? undefined : decode(encode(details));
      context.heartbeat?.(stored);
    },
  });
  if ("output" in outcome) return decode(outcome.output);
  const { errorCode, errorMessage, retryable, unknown, details } = outcome;
  throw new Failure(errorCode, { message: errorMessage, retryable, unknown, details: details && decode(details) });
}
