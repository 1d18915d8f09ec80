// The function protocol as it passes between the threads. JSON is text here, which is cheaper to post than bytes.
import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";

/** Follows a function's name in the task name of its activations. */
export const ACTIVATION_SUFFIX = "()";
export const MAX_ENTRIES = 1_000;

export interface Entry {
  action: "add" | "complete" | "cancel" | "return" | "fail" | "park" | "restart";
  step?: string;
  spec?: string;
  payload?: string;
  token?: string;
  errorCode?: string;
  errorMessage?: string;
  cause?: string;
  /** The `seq` of the last result that the code had received when it made the entry. */
  seen?: number;
  /** The user's key of an added step. */
  label?: string;
}

export interface UpdateRequest {
  id: number;
  token: string;
  cursor: number;
  entries: Entry[];
  /** Further entries follow without a new result. */
  hasMoreEntries?: boolean;
  freeSlots: number;
  /** The worker has not reserved the slot. The node does not see this field. */
  isPrefetch?: boolean;
  waitMs: number;
  only?: string[];
  journalAfter?: string;
  buildId?: string;
}

/** A step of the journal, or a new result. */
export interface StepRecord {
  step: string;
  spec?: string;
  /** 0 while the step is open. */
  seq: number;
  finishedAtMs?: number;
  payload?: string;
  error?: { code: string; message: string; unknown: boolean };
  /** The node has yet to record this result, so `seq` only orders it. */
  isLocal?: boolean;
  /** A cancel takes this result back, unless the code has seen it. */
  isRevocable?: boolean;
}

export interface UpdateResponse {
  id: number;
  applied: number;
  ended: boolean;
  steps: StepRecord[];
  cursor: number;
  tasks: Omit<Task, "input">[];
  hasReadySteps: boolean;
  journalAfter?: string;
  isSampled?: boolean;
  /** An error that resending does not fix. */
  error?: string;
}

/** One run of a function. */
export interface Invocation {
  executionId: string;
  run: number;
  /** The function's key, such as `main`. */
  path: string;
  input: string;
  seed: string;
  maxPayloadBytes: number;
}

export interface ActivationTask extends Invocation {
  /** Identifies the activation to the watchdog. */
  id: number;
  token: string;
  /** `name()@version`. */
  contract: string;
  attempt: number;
  isRedelivered: boolean;
  hasJournal: boolean;
}

/** An upper bound for the encoded size of an entry. */
export function entryBytes({ step = "", spec = "", payload = "", token = "", label = "", ...rest }: Entry): number {
  const errorChars = (rest.errorCode?.length ?? 0) + (rest.errorMessage?.length ?? 0) + (rest.cause?.length ?? 0);
  return 80 + step.length + token.length + 3 * (spec.length + label.length + errorChars) + Buffer.byteLength(payload);
}

/** The scope of a step, or the `repeat` of an iteration. */
export function parentOf(key: string): string {
  return key.slice(0, Math.max(0, key.lastIndexOf("."), key.lastIndexOf("#")));
}

/** The number of an iteration, or 0 for any other step. */
export function iterationOf(key: string): number {
  return Number(/#(\d+)$/.exec(key)?.[1] ?? 0);
}
