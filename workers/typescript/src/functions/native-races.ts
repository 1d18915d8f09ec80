// Finds the losers of `Promise.race` and `Promise.any`, and the promises that a rejected `Promise.all` leaves behind.
import { scope } from "../scope.js";
import { Work, workOf } from "./beneficiaries.js";
import { BLOCKS } from "./journal.js";
import { calledBy, runningStrand, strandOf } from "./promise-graph.js";
import type { Replay } from "./replay.js";
import { StepHandle } from "./step.js";

type Outcome = "fulfilled" | "rejected";
type Combinator = (members: unknown) => unknown;

/** The outcomes of a member that decide the result. */
const DECISIVE: Record<string, Outcome[]> = {
  race: ["fulfilled", "rejected"],
  any: ["fulfilled"],
  all: ["rejected"],
  allSettled: [],
};
let isInstalled = false;

export function areLosersKnown(): boolean {
  return isInstalled;
}

/** Wraps those functions for the rest of the process. Calls from outside function code pass unchanged. */
export function trackNativeRaces(): void {
  isInstalled = true;
  for (const [name, decisive] of Object.entries(DECISIVE)) {
    const apply = (target: Combinator, self: unknown, args: unknown[]): unknown => {
      const code = scope.getStore()?.code as { replay: Replay } | undefined;
      const iterable = args[0] as Iterable<unknown> | undefined;
      if (!code || !iterable?.[Symbol.iterator]) return Reflect.apply(target, self, args);
      const members = [...iterable];
      const promises = members.filter((member) => member instanceof Promise);
      const uses = new Map(promises.map((promise) => [promise, strandOf(promise).uses]));
      const result: unknown = calledBy(runningStrand(), () => Reflect.apply(target, self, [members]));
      const sources = new Set<Work>();
      if (result instanceof Promise) workOf(result).sources = sources;
      calledBy(undefined, () => track(code.replay, members, decisive, uses, sources));
      if (result instanceof Promise) group(result, members, uses);
      return result;
    };
    Reflect.set(Promise, name, new Proxy(Reflect.get(Promise, name) as Combinator, { apply }));
  }
}

/** The members lose with the result. `uses` has those that the combinator has added to each promise. */
function group(promise: object, members: unknown[], uses: Map<object, number>): void {
  const result = strandOf(promise);
  for (const member of members) {
    const step = StepHandle.stepOf(member);
    if (step) step.group = result;
    workOfMember(member)?.users.push(workOf(promise));
    if (!(member instanceof Promise)) continue;
    const strand = strandOf(member);
    strand.root.group = { result, isOnlyUse: () => strand.uses <= uses.get(member)! };
  }
}

function workOfMember(member: unknown): Work | undefined {
  return member instanceof Promise ? workOf(member) : StepHandle.stepOf(member)?.work;
}

function isOtherThenable(member: unknown): boolean {
  return !(member instanceof Promise || member instanceof StepHandle) && "then" in Object(member);
}

/**
 * It observes the members, because a callback on the result would hide an unhandled rejection. `uses` has those of each
 * promise before the race, and then those that the race has added. `sources` gets the members that decide the result.
 */
function track(
  replay: Replay,
  members: unknown[],
  decisive: Outcome[],
  uses: Map<object, number>,
  sources: Set<Work>,
): void {
  const pending = new Set(members);
  // The outcome of another thenable is unknown here, so the apparent loser may have won.
  const isExact = !members.some(isOtherThenable);
  let isDecided = false;
  const onSettled = (member: unknown, outcome: Outcome): void => {
    if (!pending.delete(member)) return;
    if (isDecided && member instanceof Promise) {
      workOf(member).isLosing = false;
      const { loss } = strandOf(member).root;
      if (loss) loss.isSettled = true;
    }
    if (isDecided || (!decisive.includes(outcome) && pending.size > 0)) return;
    isDecided = true;
    for (const source of decisive.includes(outcome) ? [member] : members)
      sources.add(workOfMember(source) ?? new Work());
    for (const loser of pending) {
      const step = StepHandle.stepOf(loser);
      replay.losers.exist ||= !step || BLOCKS.includes(step.spec.kind);
      if (loser instanceof Promise) {
        workOf(loser).isLosing = true;
        if (isExact) abandon(loser, uses.get(loser)!);
      }
      if (!step) continue;
      step.isLoser = true;
      step.group = undefined;
      if (isExact) step.listeners--;
      step.updateIgnored();
    }
  };
  for (const member of pending) {
    // The `then` of another thenable may start its work again.
    const promise = member instanceof StepHandle ? StepHandle.promiseOf(member) : member;
    void (promise instanceof Promise ? promise : Promise.resolve()).then(
      () => onSettled(member, "fulfilled"),
      () => onSettled(member, "rejected"),
    );
    const step = StepHandle.stepOf(member);
    if (step && decisive.includes("fulfilled")) step.isRaced = true;
  }
  for (const [promise, before] of uses) uses.set(promise, strandOf(promise).uses - before);
}

function abandon(promise: Promise<unknown>, usesOfRace: number): void {
  const member = strandOf(promise);
  member.uses -= usesOfRace;
  member.root.loss = { member, isSettled: false, work: workOf(promise) };
}
