// The worker's side of `orbit test --worker`: one JSON object per line. No body runs.
import { createInterface } from "node:readline";
import { setImmediate } from "node:timers/promises";
import type { Logger } from "../options.js";
import { contractsOf, type FunctionDefinition } from "./definition.js";
import { splitJournal } from "./finished-blocks.js";
import { sourceOf } from "./document.js";
import { parentOf, type StepRecord } from "./protocol.js";
import { Replay } from "./replay.js";
import type { ReplayOptions } from "./replay-options.js";
import { takeTurn } from "./scheduler.js";

/** The default limit of a node. */
const MAX_PAYLOAD_BYTES = 2 << 20;
const MAX_LOG_LINES = 1_000;

interface TestTask {
  task_name: string;
  version: string;
  execution_id: string;
  run: number;
  step_id: string;
  idempotency_key: string;
  input?: string;
}

interface TestStep {
  step: string;
  spec?: string;
  seq?: number;
  finished_at_ms?: number;
  payload?: string;
  error_code?: string;
  error_message?: string;
  unknown?: boolean;
  is_revocable?: boolean;
}

type Functions = ReadonlyMap<string, FunctionDefinition>;
type Message = { id: unknown; steps?: TestStep[] } & ({ type: "start"; task: TestTask } | { type: "results" | "drop" });

/** Serves these functions, which are keyed by `name()@version`, until the input ends. */
export async function serveTests(functions: Functions, print: (text: string) => void): Promise<void> {
  const options = {
    logger: distinctLines(),
    parkAfterMs: Infinity,
    sendsInlineInputs: true,
    generatedValues: new Map(),
  };
  const activations = new Map<unknown, Replay>();
  const send = (message: object): void => print(`${JSON.stringify(message)}\n`);
  const served = [...new Set(functions.values())].flatMap((definition) =>
    contractsOf(definition).map(({ contractVersion }) => ({ name: definition.name, version: contractVersion })),
  );
  send({ functions: served, documents: sourceOf(functions.values()) });
  for await (const line of createInterface(process.stdin)) {
    const message = JSON.parse(line) as Message;
    if (message.type === "drop") {
      activations.delete(message.id);
      continue;
    }
    const records = (message.steps ?? []).map(recordOf);
    if (message.type === "start") activations.set(message.id, start(functions, message.task, records, options));
    const replay = activations.get(message.id);
    if (!replay) throw new Error(`the activation ${String(message.id)} has not started`);
    if (message.type === "results") for (const record of records) replay.receive(record);
    send(await respond(replay));
  }
}

function start(functions: Functions, task: TestTask, records: StepRecord[], options: ReplayOptions): Replay {
  const { execution_id: executionId, run, idempotency_key: seed, input = "" } = task;
  const contract = `${task.task_name}@${task.version}`;
  const definition = functions.get(contract);
  if (!definition) throw new Error(`this code does not serve ${contract}`);
  const path = parentOf(task.step_id);
  const invocation = { executionId, run, path, input, seed, maxPayloadBytes: MAX_PAYLOAD_BYTES };
  // The code does not change during a test.
  const [required, inner] = splitJournal(records);
  const replay = new Replay(definition, invocation, required, options);
  replay.listeners.noteFinishedBlocks(inner);
  return replay;
}

async function respond(replay: Replay): Promise<object> {
  // A test has no `restart`.
  if (replay.needsRestart) {
    const message = "a loser has given its signal back, so the code is replayed";
    return { failure: { code: "FUNCTION_INVALID", message, retryable: true } };
  }
  while (replay.hasTurn) await takeTurn(replay);
  // Node.js reports an unhandled rejection only after the last turn.
  await setImmediate();
  if (replay.failure) {
    const { errorCode: code, errorMessage: message, retryable, stack } = replay.failure;
    if (stack) replay.warn(stack);
    return { failure: { code, message: wellFormed(message), retryable } };
  }
  const entries = replay.entries.splice(0).map(({ errorCode, errorMessage, label, ...entry }) => {
    const texts = { error_message: errorMessage && wellFormed(errorMessage), label: label && wellFormed(label) };
    return { ...entry, ...texts, error_code: errorCode };
  });
  return { entries };
}

/** A shortened message can end in half of a surrogate pair, which Orbit's JSON parser refuses. */
function wellFormed(text: string): string {
  return Buffer.from(text).toString();
}

function recordOf(message: TestStep): StepRecord {
  const { step, spec, seq = 0, payload, error_code: code, unknown = false, is_revocable: isRevocable } = message;
  const error = code ? { code, message: message.error_message ?? "", unknown } : undefined;
  return { step, spec, seq, finishedAtMs: message.finished_at_ms, payload: payload ?? undefined, error, isRevocable };
}

/** Prints each line once, because the same code runs for thousands of cases. */
function distinctLines(): Logger {
  const printed = new Set<string>();
  const print = (line: string): void => {
    if (printed.has(line) || printed.size === MAX_LOG_LINES) return;
    printed.add(line);
    console.error(line);
  };
  return { info: print, warn: print };
}
