// Rebuilds the journals of a run's open functions from its history.
import type { HistoryEvent } from "../execution.js";
import { stringify } from "../json.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import { blocksAround, namePath } from "./finished-blocks.js";
import { isOwnStep, nameOf, specOf } from "./journal.js";
import { overlapKey } from "./overlaps.js";

const ATTEMPT_END = /^Step(Succeeded|Failed|Cancelled|Suspended|AttemptFailed|AttemptUncertain)$/;

export interface RecordedFunction {
  path: string;
  /** `name()@version`. */
  contract: string;
  input: string;
  seed: string;
  /** The full journal. */
  records: StepRecord[];
}

interface StepEvent extends HistoryEvent {
  step?: string;
  steps?: string[];
  spec?: { kept_unknown?: boolean };
  queue?: { task: string; version: string };
  error?: { code: string; message: string; details?: unknown };
}

export class FunctionHistory {
  readonly #functions = new Map<string, Omit<RecordedFunction, "records">>();
  readonly #steps = new Map<string, StepRecord>();
  /** Units that are closing or have ended. */
  readonly #closed = new Set<string>();
  readonly #unknown = new Set<string>();
  readonly #inFlight = new Set<string>();
  /** The `seq` at which each step was added, and for each name path that of its newest signal. */
  readonly #added = new Map<string, number>();
  readonly #signals = new Map<string, { wait: string; seq: number }>();

  add(event: StepEvent): void {
    const { step = "", type } = event;
    this.#trackOutcome(step, event);
    this.#trackOverlap(step, event);
    if (type === "StepAdded") this.#steps.set(step, { step, spec: stringify(event.spec), seq: 0 });
    else if (type === "StepScheduled" && /\.@\d+$/.test(step)) this.#onActivation(parentOf(step), event);
    else if (["StepSucceeded", "StepFailed", "StepSkipped"].includes(type)) this.#onResult(step, event);
    else if (type === "StepClosing" || type === "StepCancelled") this.#closed.add(step);
    else if (type === "ResultReleased") this.#steps.get(step)!.seq = event.seq;
    else if (type === "WorkflowRedriven") {
      for (const key of event.steps ?? []) {
        const record = this.#steps.get(key);
        if (record) this.#steps.set(key, { step: key, spec: record.spec, seq: 0 });
        this.#closed.delete(key);
      }
    }
  }

  openFunctions(): RecordedFunction[] {
    const open = new Map<string, RecordedFunction>();
    for (const [path, recorded] of this.#functions) {
      const isClosed = this.#closed.has(path) || this.#closed.has(path.replace(/~\d+$/, ""));
      if (!isClosed) open.set(path, { ...recorded, records: [] });
    }
    const unknown = new Set<string>();
    for (const step of this.#unknown) for (let key = step; key; key = parentOf(key)) unknown.add(key);
    for (const record of this.#steps.values()) {
      if (record.error) record.error.unknown = unknown.has(record.step);
      const path = blocksAround(record.step).find((block) => open.has(block));
      if (path) open.get(path)!.records.push(record);
    }
    return [...open.values()];
  }

  /** Follows the engine: an attempt in doubt, or a stop in flight, makes a step unknown until it succeeds. */
  #trackOutcome(step: string, { type, child, signal, spec, unknown }: StepEvent): void {
    if (type === "StepDispatched" || (type === "StepScheduled" && (child || signal))) this.#inFlight.add(step);
    else if (type === "StepAdded" && spec?.kept_unknown) this.#unknown.add(step);
    else if (ATTEMPT_END.test(type)) {
      const isStopped = this.#inFlight.delete(step) && (type === "StepFailed" || type === "StepCancelled");
      if (type === "StepSucceeded") this.#unknown.delete(step);
      else if (isStopped || unknown || type === "StepAttemptUncertain") this.#unknown.add(step);
    }
  }

  /** Adds the records of `Overlaps` that an older SDK has not made. */
  #trackOverlap(step: string, { type, seq }: StepEvent): void {
    if (type === "StepAdded" && !isOwnStep(step)) this.#added.set(step, seq);
    const added = type === "StepSucceeded" && this.#added.get(step);
    if (!added) return;
    const [scope, name] = [parentOf(step), nameOf(step)];
    const kindOf = (key: string): string => specOf(this.#steps.get(key) ?? { step: key, seq: 0 }).kind;
    const waits = [...this.#signals.values()].filter((it) => it.seq > added && nameOf(it.wait) !== name);
    if (kindOf(scope) !== "race" && waits.some(({ wait }) => !blocksAround(wait).includes(step))) {
      const key = overlapKey(scope, name);
      if (!this.#steps.has(key)) this.#steps.set(key, { step: key, spec: '{"kind":"value"}', seq: 0 });
    }
    if (kindOf(step) === "await") this.#signals.set(namePath(step), { wait: step, seq });
  }

  /** The first activation has the input and the seed, but in a rerun no queue. A migration can change the version. */
  #onActivation(path: string, { queue, input, idempotency_key: seed }: StepEvent): void {
    const first = this.#functions.get(path) ?? { path, contract: "", input: stringify(input), seed: String(seed) };
    this.#functions.set(path, queue ? { ...first, contract: `${queue.task}@${queue.version}` } : first);
  }

  #onResult(step: string, { seq, timestamp_ms: timestampMs, output, error }: StepEvent): void {
    this.#closed.add(step);
    const isIteration = iterationOf(step) > 0 && !error;
    const spec = this.#steps.get(isIteration ? parentOf(step) : step)?.spec;
    if (!spec) return;
    // A rerun keeps the clock readings of its origin.
    const { kind, kept_at_ms: finishedAtMs = timestampMs } = JSON.parse(spec) as { kind: string; kept_at_ms?: number };
    if (error && kind === "workflow") this.#unknown.add(step);
    const value = error ? error.details : output;
    const payload = value === undefined ? undefined : stringify(value);
    const failure = error && { code: error.code, message: error.message, unknown: false };
    this.#steps.set(step, { step, spec, seq, finishedAtMs, payload, error: failure });
  }
}
