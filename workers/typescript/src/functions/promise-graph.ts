// Finds the async functions that wait for a step. A promise does not show that, so V8's promise hooks follow a turn.
//
// They report each new promise, and its parent if it comes from `then` or `await`. An `await` of a step creates a
// wrapper whose parent is the promise of the async function. The caller of a function is not reported. It is taken to
// be the function that has begun just before without awaiting, or else the one that the current job continues.
import { promiseHooks } from "node:v8";
import { asBlock, asSdk, followWork, isSdkRunning, runningWork, stopFollowingWork } from "./beneficiaries.js";
import { type Work, workOf } from "./beneficiaries.js";
import type { Origin } from "./listeners.js";
import { placeOfHook } from "./source-line.js";

export interface Observer {
  origin(): Origin;
  /** The application's code has derived this promise with `await` or `then`. */
  onSuspend(promise: object, place: string, origin: Origin): void;
  onResume(promise: object): void;
}

export class Strand {
  /** The number of `await`s and callbacks that need its outcome. */
  uses = 0;
  /** Set once this promise, or one that `then` derives from it, has lost a native race. */
  loss?: { member: Strand; isSettled: boolean; work: Work };
  /** The result of the newest `Promise.all` or similar that has it, or a promise that `then` derives from it. */
  group?: { result: Strand; isOnlyUse: () => boolean };
  /** It stands for an `await` of a step. */
  isWrapper = false;
  /** It has settled during a turn. */
  isSettled = false;
  /** For the result of a step's `then`: the callback. */
  callback?: unknown;
  /** It runs the body of a block. */
  isMain = false;
  /** The origin of the code that has created this promise. */
  origin?: Origin;

  constructor(
    public parent?: Strand,
    public caller?: Strand,
  ) {}

  /** The promise at the start of its chain of `then`s. */
  get root(): Strand {
    return [...this.#chain()].at(-1)!;
  }

  /** It has lost a native race, and nothing else needs its outcome. */
  get isAbandoned(): boolean {
    const member = this.loss?.member;
    return !!member && [...member.#chain()].every((it) => it.uses <= (it === member ? 0 : 1));
  }

  /** This function and those that await it, up to the first loser of a race. */
  lineage(): Strand[] {
    const strands: Strand[] = [this];
    for (let it = strands[0]!; !it.loss && it.uses > 0 && it.caller; it = it.caller) strands.push(it.caller);
    return strands;
  }

  /** Like `lineage`, but it also passes from the member of a combinator to its result. */
  dependents(): Strand[] {
    const strands: Strand[] = [this];
    for (let it = strands[0]!; !it.loss;) {
      const next = it.group?.isOnlyUse() ? it.group.result : it.uses > 0 && it.caller;
      if (!next || strands.includes(next)) break;
      strands.push((it = next));
    }
    return strands;
  }

  /** True if `other` is this function, or has called or started it. */
  descendsFrom(other: Strand, depth = MAX_CHAIN): boolean {
    return this === other || (depth > 0 && !!this.caller?.descendsFrom(other, depth - 1));
  }

  /** The function that a job of this promise continues. */
  get continued(): Strand | undefined {
    const [root, child] = [...this.#chain()].reverse();
    return !child || child.isWrapper ? root : root!.caller;
  }

  *#chain(): Generator<Strand> {
    yield this;
    // A queue that is made of `then`s can be very long.
    for (let it = this.parent, depth = 0; it && depth < MAX_CHAIN; it = it.parent, depth++) yield it;
  }
}

const MAX_CHAIN = 16;
const strands = new WeakMap<object, Strand>();
let stopHooks: (() => void) | undefined;
/** The promise of the current job, until that job creates another. */
let fresh: Strand | undefined;
let continued: Strand | undefined;
/** The newest function that has neither awaited nor returned. */
let begun: Strand | undefined;
/** The origin of the current job's promise. */
let resumed: Origin | undefined;
let observer: Observer | undefined;

const hooks = {
  init(promise: Promise<unknown>, parent?: Promise<unknown>): void {
    const strand = parent ? new Strand(strandOf(parent)) : new Strand(undefined, runningStrand());
    if (strand.parent) strand.parent.uses++;
    strand.origin = observer?.origin();
    // eslint-disable-next-line @typescript-eslint/unbound-method
    if (parent && !isSdkRunning()) observer?.onSuspend(promise, placeOfHook(hooks.init), strand.origin!);
    strands.set(promise, strand);
    begun = parent ? undefined : strand;
    fresh = undefined;
  },
  before(promise: Promise<unknown>): void {
    fresh = strands.get(promise);
    continued = fresh?.continued;
    resumed = fresh?.origin;
    begun = undefined;
    observer?.onResume(promise);
  },
  settled(promise: Promise<unknown>): void {
    const strand = strands.get(promise);
    if (strand) strand.isSettled = true;
    // An `await` of a plain value derives a promise that settles without a job.
    observer?.onResume(promise);
    if (begun && begun === strand) begun = begun.caller;
  },
};

/** A function without signals has no observer, and needs no strands. */
export function followPromises(next?: Observer): void {
  followWork({ withReaders: !!next });
  observer = next;
  if (next) stopHooks ??= promiseHooks.createHook(hooks) as () => void;
}

export function stopFollowingPromises(): void {
  stopFollowingWork();
  stopHooks?.();
  stopHooks = fresh = continued = begun = resumed = observer = undefined;
}

/** The origin of the running code before it waited. */
export function resumedOrigin(): Origin | undefined {
  return resumed;
}

export function strandOf(promise: object): Strand {
  return strands.get(promise) ?? strands.set(promise, new Strand()).get(promise)!;
}

export function runningStrand(): Strand | undefined {
  return begun ?? continued;
}

/** Runs code of the SDK, whose promises belong to `caller` and leave the running function as it is. */
export function calledBy<T>(caller: Strand | undefined, code: () => T): T {
  const outer = { begun, continued };
  begun = undefined;
  continued = caller;
  try {
    return asSdk(code);
  } finally {
    ({ begun, continued } = outer);
  }
}

/** Runs the body of a block. An `await` would change the order of microtasks, on which replays depend. */
// eslint-disable-next-line @typescript-eslint/require-await
export async function asMain(body: () => unknown): Promise<unknown> {
  return calledBy(Object.assign(new Strand(), { isMain: true }), () => asBlock(body));
}

/** Runs the `then` of a step. Returns its promise, and the function that waits for the step. */
export function followThen<T>(callbacks: unknown[], then: () => Promise<T>): [Promise<T>, Strand | undefined] {
  if (!stopHooks) return [asSdk(then), undefined];
  const wrapper = callbacks.every(isNative) ? fresh : undefined;
  const caller = runningStrand();
  const promise = calledBy(caller, then);
  if (!wrapper) {
    const [onValue] = callbacks;
    if (typeof onValue === "function") observer?.onSuspend(promise, String(onValue), observer.origin());
    return [promise, Object.assign(strandOf(promise), { parent: undefined, caller, callback: callbacks[0] ?? true })];
  }
  wrapper.isWrapper = true;
  const job = runningWork();
  if (job) workOf(promise).users.push(job);
  if (wrapper.parent) wrapper.parent.uses--;
  return [promise, wrapper.root];
}

function isNative(callback: unknown): boolean {
  return typeof callback === "function" && !callback.name && String(callback).endsWith("[native code] }");
}
