// The branches of `ctx.race`.
//
// A branch is a scope, unless it only returns a wait, a sleep or a call. That becomes a direct step of the race, which
// then ends in the commit of its result, even while no worker runs. So it consumes no second signal, and no other
// branch can overtake it. A recorded branch keeps its form, and so its keys.
import { Failure } from "../errors.js";
import { parse } from "../json.js";
import type { Schema } from "../schema.js";
import { checkInput } from "../task.js";
import { decode, decodeSignal, type Source, UndecodableResult } from "./decoding.js";
import type { SignalRef, TargetRef } from "./definition.js";
import { specOf } from "./journal.js";
import { opaque } from "./opaque-references.js";
import type { Replay } from "./replay.js";
import { type Convert, Step, StepHandle } from "./step.js";

const MAX_EXCERPT_BYTES = 512;
const SLEEPS = ["sleep", "sleep_until"];

/** The branches by step id, each with its name in the code. */
export type Branches = Map<string, { name: string; body: () => unknown }>;

interface Branch {
  id: string;
  scope: Step;
  /** The wait, sleep or call that is all of its code. */
  only?: Step;
  /** The journal has it as a direct step. */
  isDirect: boolean;
}

type Ref = SignalRef | TargetRef;
/** The name of a signal, or the kind and name of a target. */
type Listing = string | [kind: string, name: string];

export function enterRace(replay: Replay, race: Step, branches: Branches): void {
  replay.open.enter(race);
  const started = [...branches].map(([id, { body }]) => startBranch(replay, race, id, body));
  if (race.isNew) listSchemas(replay, race, started);
  const listed = listedSchemas(race);
  const direct = directBranches(started, (id, ref) => String(listed[id]) === String(listingOf(ref)));
  for (const branch of started) {
    const isDirect = branch.isDirect || direct.includes(branch);
    (isDirect ? makeDirect(replay, race, branch) : branch.scope).onResult = ({ error }) => {
      replay.unhandled.onStop(race, error ? "failure" : "cancel");
      replay.open.leave(race);
    };
  }
}

/** The result of a direct step has not passed through a scope, so it is decoded here. */
export function raceResult(replay: Replay, block: Step, branches: Branches): Convert {
  return (output, { step: key }, race) => {
    const { winner: id, value } = output as { winner: string; value: unknown };
    const [winner, listing] = [branches.get(id)?.name ?? id, listedSchemas(race)[id]];
    if (!listing) return { value: opaque(value), winner };
    const ref = usedRef(replay, listing);
    const source = { replay, block, step: `${key}.${id}@1` };
    const decoding =
      !ref || ref.kind === "signal" ? decodeSignal(source, ref, value) : decodeOutput(source, key, ref, value);
    return decoding.then((decoded) => ({ value: opaque(parse(replay.payload("result", decoded, Infinity))), winner }));
  };
}

/** The error is the one that the race has if a scope refuses the result. */
async function decodeOutput(source: Source, race: string, { output }: TargetRef, value: unknown): Promise<unknown> {
  try {
    return output ? await checkInput(() => decode(source, output, value, "output")) : value;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    throw new UndecodableResult(race, error.code, { message: error.message, details: error.details });
  }
}

function startBranch(replay: Replay, race: Step, id: string, body: () => unknown): Branch {
  const key = race.nextKey(id);
  const record = replay.journal.get(key);
  const isDirect = !!record && specOf(record).kind !== "scope";
  // The code of a direct step runs in a scope that exists only in this worker.
  const scope = isDirect
    ? new Step(key, { kind: "scope" }, race)
    : replay.request(race, id, { spec: { kind: "scope" } });
  // As in the first run, no step in it is late.
  scope.isNew ||= isDirect;
  if (isDirect) replay.open.add(scope);
  let result: unknown;
  if (isDirect || replay.mayEnter(scope)) replay.enter(scope, () => (result = body()), body);
  const [step, ...others] = scope.block?.open ?? [];
  const isOnly = StepHandle.stepOf(result) === step && others.length === 0;
  const fits = step && (step.signal || step.call || SLEEPS.includes(step.spec.kind)) && !step.isAwaited;
  return { id, scope, isDirect, only: isOnly && fits && step.lateRoot !== step ? step : undefined };
}

/**
 * A direct step can overtake a scope that has its last result, but has not returned yet. So beside a scope, a sleep
 * is never direct, and a call only if a direct wait could otherwise overtake it.
 */
function directBranches(branches: Branch[], isDecodable: (id: string, ref: Ref) => boolean): Branch[] {
  const single = branches.filter(({ id, scope, only, isDirect }) => {
    const ref = refWithSchema(only);
    return only && (isDirect || (scope.isNew && (!ref || isDecodable(id, ref))));
  });
  const others = single.filter(({ only }) => !SLEEPS.includes(only!.spec.kind));
  if (single.length === branches.length && others.length > 0) return single;
  return others.some(({ only }) => only!.signal) ? others : [];
}

/** A race's `excerpt` names the schemas of its direct steps, for replays that do not enter it. */
function listSchemas(replay: Replay, race: Step, branches: Branch[]): void {
  const isUsed = (ref: Ref): boolean => schemaOf(usedRef(replay, listingOf(ref))) === schemaOf(ref);
  // If the names are too long, the waits have priority.
  for (const mayList of [isUsed, (ref: Ref) => ref.kind === "signal" && isUsed(ref)]) {
    const listed = directBranches(branches, (_, ref) => mayList(ref)).flatMap(({ id, only }) => {
      const ref = refWithSchema(only);
      return ref ? [[id, listingOf(ref)] as const] : [];
    });
    if (listed.length === 0) return;
    const excerpt = JSON.stringify(Object.fromEntries(listed));
    if (excerpt.length > MAX_EXCERPT_BYTES) continue;
    race.spec.excerpt = excerpt;
    return replay.outbox.amend(race);
  }
}

/** If the code of a recorded direct step now needs a scope, requesting that reports the divergence. */
function makeDirect(replay: Replay, race: Step, { id, scope, only }: Branch): Step {
  replay.outbox.retract([scope, ...(scope.block?.open ?? [])]);
  replay.open.delete(scope);
  race.block?.counts.delete(id);
  const request = { spec: only?.spec ?? { kind: "scope" }, payload: only?.call?.payload };
  // The step has the name of its branch, so `was` can only accept another input.
  const step = replay.request(race, id, request, { was: only?.call && only.was && id });
  if (step.retiredConsumer) step.retiredConsumer = only?.retiredConsumer;
  return step;
}

function listedSchemas(race: Step): Record<string, Listing | undefined> {
  return Object.assign(Object.create(null), JSON.parse(race.spec.excerpt ?? "{}")) as Record<string, Listing>;
}

/** The signal or target of the step, if this worker decodes its result. */
function refWithSchema(step: Step | undefined): Ref | undefined {
  const target = step?.call?.target;
  const ref = target && !("handler" in target) ? target : step?.signal;
  return schemaOf(ref) && ref;
}

function schemaOf(ref: Ref | undefined): Schema<unknown> | undefined {
  return ref?.kind === "signal" ? ref.payload : ref?.output;
}

function listingOf({ kind, name }: Ref): Listing {
  return kind === "signal" ? name : [kind, name];
}

function usedRef({ definition }: Replay, listing: Listing): Ref | undefined {
  const [kind, name] = typeof listing === "string" ? ["signal", listing] : listing;
  return definition.uses?.find((used): used is Ref => "kind" in used && used.kind === kind && used.name === name);
}
