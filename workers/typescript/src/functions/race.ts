// The branches of `ctx.race`.
//
// A branch is a scope, unless it only returns a wait for a signal. That wait becomes a direct step of the race, which
// then ends in the commit that consumes the signal. So it consumes no second one, and no other branch can overtake it.
import { parse } from "../json.js";
import { decodeSignal } from "./decoding.js";
import type { Dependency, SignalRef } from "./definition.js";
import { specOf } from "./journal.js";
import { opaque } from "./opaque-references.js";
import type { Replay } from "./replay.js";
import { type Convert, Step, StepHandle } from "./step.js";

const MAX_EXCERPT_BYTES = 512;
const DIRECT_KINDS = ["await", "sleep", "sleep_until"];

/** The branches by step id, each with its name in the code. */
export type Branches = Map<string, { name: string; body: () => unknown }>;

interface Branch {
  id: string;
  scope: Step;
  /** The wait or sleep that is all of its code. */
  only?: Step;
  /** The journal has it as a direct step. */
  isDirect: boolean;
}

export function enterRace(replay: Replay, race: Step, branches: Branches): void {
  replay.open.enter(race);
  const started = [...branches].map(([id, { body }]) => startBranch(replay, race, id, body));
  const waits = started.filter(({ only }) => only?.signal);
  if (race.isNew) listSchemas(replay, race, waits);
  // A direct sleep could overtake a scope that has consumed a signal, but has not returned yet.
  const direct = waits.length > 0 && started.every(({ only }) => only) ? started : waits;
  for (const branch of started) {
    const signal = branch.only?.signal;
    const isDecodable = !signal?.payload || decodedSignals(race)[branch.id] === signal.name;
    const isDirect = branch.isDirect || (branch.scope.isNew && direct.includes(branch) && isDecodable);
    (isDirect ? makeDirect(replay, race, branch) : branch.scope).onResult = () => replay.open.leave(race);
  }
}

/** The payload of a direct wait has not passed through a scope, so it is decoded here. */
export function raceResult(replay: Replay, block: Step, branches: Branches): Convert {
  return (output, { step: key }, race) => {
    const { winner: id, value } = output as { winner: string; value: unknown };
    const [winner, name] = [branches.get(id)?.name ?? id, decodedSignals(race)[id]];
    if (typeof name !== "string") return { value: opaque(value), winner };
    return decodeSignal({ replay, block, step: `${key}.${id}@1` }, usedSignal(replay, name), value).then((decoded) => ({
      value: opaque(parse(replay.payload("result", decoded, Infinity))),
      winner,
    }));
  };
}

function startBranch(replay: Replay, race: Step, id: string, body: () => unknown): Branch {
  const key = race.nextKey(id);
  const record = replay.journal.get(key);
  const isDirect = !!record && specOf(record).kind !== "scope";
  // The code of a direct step runs in a scope that exists only in this worker.
  const scope = isDirect
    ? new Step(key, { kind: "scope" }, race)
    : replay.request(race, id, { spec: { kind: "scope" } });
  if (isDirect) replay.open.add(scope);
  let result: unknown;
  if (isDirect || replay.mayEnter(scope)) replay.enter(scope, () => (result = body()), body);
  const [step, ...others] = scope.block?.open ?? [];
  const isOnly = StepHandle.stepOf(result) === step && others.length === 0;
  const fits = step && DIRECT_KINDS.includes(step.spec.kind) && !step.isAwaited && step.lateRoot !== step;
  const hasSignal = step?.spec.kind !== "await" || !!step.signal;
  return { id, scope, isDirect, only: isOnly && fits && hasSignal ? step : undefined };
}

/** A race's `excerpt` names the signals of its direct waits that have schemas, for replays that do not enter it. */
function listSchemas(replay: Replay, race: Step, waits: Branch[]): void {
  const decoded = waits.flatMap(({ id, only }) => {
    const { name, payload } = only!.signal!;
    return payload && usedSignal(replay, name)?.payload === payload ? [[id, name]] : [];
  });
  const excerpt = JSON.stringify(Object.fromEntries(decoded));
  if (decoded.length === 0 || excerpt.length > MAX_EXCERPT_BYTES) return;
  race.spec.excerpt = excerpt;
  replay.outbox.amend(race);
}

/** If the code of a recorded direct step now needs a scope, requesting that reports the divergence. */
function makeDirect(replay: Replay, race: Step, { id, scope, only }: Branch): Step {
  replay.outbox.retract([scope, ...(scope.block?.open ?? [])]);
  replay.open.delete(scope);
  race.block?.counts.delete(id);
  const step = replay.request(race, id, { spec: only?.spec ?? { kind: "scope" } });
  if (step.retiredConsumer) step.retiredConsumer = only?.retiredConsumer;
  return step;
}

function decodedSignals(race: Step): Record<string, unknown> {
  return JSON.parse(race.spec.excerpt ?? "{}") as Record<string, unknown>;
}

function usedSignal({ definition }: Replay, name: string): SignalRef | undefined {
  const isSignal = (used: Dependency): used is SignalRef => "kind" in used && used.kind === "signal";
  return definition.uses?.filter(isSignal).find((signal) => signal.name === name);
}
