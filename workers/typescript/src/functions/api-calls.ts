// Inline steps whose bodies call the node's API with the worker's credentials.
import { Failure, OrbitError } from "../errors.js";
import { type Failover, REFUSED, TRANSIENT } from "../failover.js";
import { OrbitService } from "../gen/orbit/api/v1/orbit_pb.js";
import type { Handler, Context } from "../task.js";
import type { Target } from "./definition.js";
import { nameOf } from "./journal.js";
import type { Replay } from "./replay.js";
import { hash } from "./spec.js";

const api = OrbitService.method;
/** Keeps the ids in a chain of starts within their limit. */
const PARENT_ID_CHARS = 100;
/** The two executions may get their times from different nodes. */
const CLOCK_SKEW_MS = 250;
/** Only the state of the cluster causes a retry, such as a full disk. That is no reason to fail the function. */
export const START_RETRY = { maxAttempts: 10_000 };

/** The default id of the execution that this step starts. */
export function startedId({ invocation: { executionId, run, seed } }: Replay, step: string): string {
  return `${executionId.slice(0, PARENT_ID_CHARS)}-${nameOf(step)}-${hash(`${seed} ${run} ${step}`).slice(0, 16)}`;
}

/** A repeated start with the same id and input has no further effect. */
export function startBody(replay: Replay, target: Target, input: string, id?: string): Handler<unknown, unknown> {
  return async (_, task) => {
    const { stepId, signal, traceparent } = task;
    const executionId = id ?? startedId(replay, stepId);
    const request = { workflow: target.name, version: target.version, executionId, input: Buffer.from(input) };
    // The execution's keys derive from this one, so they stay the same if the step runs again after a restore.
    const metadata = { "orbit-start-key": task.idempotencyKey };
    // Only the step repeats the request, so that the node records an unknown outcome, and no slot is held meanwhile.
    const { created } = await send(replay, (nodes) =>
      nodes.call(api.startExecution, request, { signal, traceparent }, { retryForMs: 0, metadata }),
    );
    if (id !== undefined && !created && !(await mayHaveStarted(replay.options.nodes!(), id, task))) {
      const advice = "choose another id, or delete that execution";
      const message = `execution ${id} exists already, so nothing was started; ${advice}`;
      throw new Failure("EXECUTION_EXISTS", { message, retryable: false });
    }
    return executionId;
  };
}

/** True if an earlier attempt has an unknown outcome, and the execution is not older than the step. */
async function mayHaveStarted(nodes: Failover, id: string, task: Context): Promise<boolean> {
  const { executionId, run, stepId, attempt, redelivery, signal } = task;
  if (attempt === 1 && !redelivery) return false;
  try {
    const { summary: step } = await nodes.call(api.getUnit, { executionId, run, key: stepId }, { signal });
    if (!(step!.outcomeUnknown || redelivery)) return false;
    const { summary: target } = await nodes.call(api.getExecution, { executionId: id, run: 1 }, { signal });
    return Number(target!.createdAtMs) + CLOCK_SKEW_MS >= Number(step!.startedAtMs);
  } catch (error) {
    if (!(error instanceof OrbitError) || TRANSIENT.has(error.code)) throw error;
    // The worker may lack the right to read.
    return true;
  }
}

async function send<T>(replay: Replay, request: (nodes: Failover) => Promise<T>): Promise<T> {
  try {
    return await request(replay.options.nodes!());
  } catch (error) {
    if (!(error instanceof OrbitError)) throw error;
    const retryable = TRANSIENT.has(error.code);
    throw new Failure(error.code, {
      message: error.message,
      retryable,
      unknown: retryable && !REFUSED.has(error.code),
    });
  }
}
