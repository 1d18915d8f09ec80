// Inline steps whose bodies call the node's API with the worker's credentials.
import { Failure, OrbitError } from "../errors.js";
import type { Failover } from "../failover.js";
import { OrbitService } from "../gen/orbit/api/v1/orbit_pb.js";
import type { Handler } from "../task.js";
import type { Target } from "./definition.js";
import { nameOf } from "./journal.js";
import type { Replay } from "./replay.js";
import { hash } from "./spec.js";

const api = OrbitService.method;
/** Keeps the ids in a chain of starts within their limit. */
const PARENT_ID_CHARS = 100;
const TRANSIENT = ["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN", "UNAVAILABLE", "DEADLINE_EXCEEDED", "INTERNAL"];

/** The default id of the execution that this step starts. */
export function startedId({ invocation: { executionId, run, seed } }: Replay, step: string): string {
  return `${executionId.slice(0, PARENT_ID_CHARS)}-${nameOf(step)}-${hash(`${seed} ${run} ${step}`).slice(0, 16)}`;
}

/** A repeated start with the same id and input has no further effect. */
export function startBody(replay: Replay, target: Target, input: string, id?: string): Handler<unknown, unknown> {
  return async (_, { stepId, signal, traceparent }) => {
    const executionId = id ?? startedId(replay, stepId);
    const request = { workflow: target.name, version: target.version, executionId, input: Buffer.from(input) };
    await send(replay, (nodes) => nodes.call(api.startExecution, request, { signal, traceparent }));
    return executionId;
  };
}

async function send(replay: Replay, request: (nodes: Failover) => Promise<unknown>): Promise<void> {
  try {
    await request(replay.options.nodes!());
  } catch (error) {
    if (!(error instanceof OrbitError) || TRANSIENT.includes(error.code)) throw error;
    throw new Failure(error.code, { message: error.message, retryable: false });
  }
}
