// Replays open executions against local code. No body runs, and nothing is written.
import type { Client } from "../client.js";
import { OrbitError } from "../errors.js";
import type { ExecutionSummary } from "../listing.js";
import type { FunctionDefinition } from "./definition.js";
import { unverifiedEffect } from "./divergence.js";
import { FunctionHistory, type RecordedFunction } from "./history.js";
import { nameOf, specOf } from "./journal.js";
import { ACTIVATION_SUFFIX } from "./protocol.js";
import { Replay } from "./replay.js";
import { EFFECTS, splitJournal } from "./finished-blocks.js";
import { takeTurn } from "./scheduler.js";

const OPTIONS = { logger: { info() {}, warn() {} }, parkAfterMs: Infinity };

export interface Verdict {
  status: "compatible" | "incompatible" | "unchecked";
  reason?: string;
}

/** Yields a verdict for each open run of these functions, which are keyed by `name()@version`. */
export async function* check(
  client: Client,
  functions: ReadonlyMap<string, FunctionDefinition>,
): AsyncGenerator<Verdict & { executionId: string }> {
  const names = [...functions.values()].map(({ name }) => name);
  const isRelevant = new Map<string, boolean>();
  for await (const execution of client.listExecutions({ status: ["RUNNING", "PAUSED"] }, { pageSize: 1_000 })) {
    const { id: executionId, workflow, version } = execution;
    const key = `${workflow}@${version}`;
    if (!isRelevant.has(key)) {
      const { document } = await client.stub.getWorkflow({ name: workflow, version });
      const declared = (JSON.parse(document) as { functions?: object }).functions ?? {};
      isRelevant.set(
        key,
        names.some((name) => Object.hasOwn(declared, name)),
      );
    }
    for (const recorded of isRelevant.get(key) ? await openFunctions(client, execution) : []) {
      const definition = functions.get(recorded.contract);
      if (definition) yield { executionId, ...(await judge(definition, execution, recorded)) };
      else if (names.some((name) => recorded.contract.startsWith(name + ACTIVATION_SUFFIX))) {
        yield { executionId, status: "unchecked", reason: `this code does not serve ${recorded.contract}` };
      }
    }
  }
}

async function openFunctions(client: Client, { id, run }: ExecutionSummary): Promise<RecordedFunction[]> {
  const history = new FunctionHistory();
  try {
    for await (const event of client.execution(id).history({ run })) history.add(event);
  } catch (error) {
    // It may have ended and been deleted since it was listed.
    if (error instanceof OrbitError && error.code.endsWith("NOT_FOUND")) return [];
    throw error;
  }
  return history.openFunctions();
}

async function judge(
  definition: FunctionDefinition,
  { id, run }: ExecutionSummary,
  recorded: RecordedFunction,
): Promise<Verdict> {
  const invocation = { ...recorded, executionId: id, run, maxPayloadBytes: Infinity };
  const { records } = recorded;
  const replay = new Replay(definition, invocation, records, OPTIONS);
  let seq = records.reduce((last, record) => Math.max(last, record.seq), 0);
  while (replay.hasTurn) {
    await takeTurn(replay);
    for (const { step = "" } of replay.entries.splice(0)) {
      if (replay.open.get(step)?.isSkipped) replay.receive({ step, seq: ++seq });
    }
  }
  const { failure } = replay;
  if (failure) return { status: "incompatible", reason: `${failure.errorCode}: ${failure.errorMessage}` };
  const effect = replay.unverified?.effects[0];
  if (effect) return { status: "unchecked", reason: unverifiedEffect(effect) };
  if (!replay.journal.isReplayed) {
    const [late] = replay.open.late;
    return { status: "unchecked", reason: `it matches up to the late step ${String(late)}, whose result it needs` };
  }
  const [, inner] = splitJournal(records);
  const retired = inner.find(
    (it) => definition.retired?.includes(nameOf(it.step)) && EFFECTS.includes(specOf(it).kind),
  );
  if (!retired) return { status: "compatible" };
  const reason = `the retired step ${retired.step} may have moved to code that the run has not reached`;
  return { status: "unchecked", reason };
}
