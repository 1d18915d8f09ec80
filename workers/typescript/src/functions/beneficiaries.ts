// Tells the steps of a native race's losers from work that nothing awaits.
//
// V8's promise hooks give each promise its beneficiaries: the code that has created it, and the promises that `then` or
// `await` derives from it. A step is given up if these lead to a pending loser. Unlike the graph in `promise-graph.ts`,
// which finds one function that waits, this one must miss none, or it would suspend correct code.
import { promiseHooks } from "node:v8";
import { isCalledBy } from "./source-line.js";

export class Work {
  readonly users: Work[] = [];
  /** It has lost a native race, and is still pending. */
  isLosing = false;
  /** It was created by `new Promise`, or inside such an executor. */
  isInExecutor = false;

  constructor(
    public creator?: Work,
    readonly isDerived = false,
  ) {}

  get servesLoser(): boolean {
    for (const { isLosing } of this.beneficiaries()) if (isLosing) return true;
    return false;
  }

  *beneficiaries(): Generator<Work> {
    const found = new Set<Work>([this]);
    for (const work of found) {
      yield work;
      if (work.creator) found.add(work.creator);
      for (const user of work.users) found.add(user);
    }
  }
}

const withResolvers = Reflect.get(Promise, "withResolvers");
const works = new WeakMap<object, Work>();
let stopHooks: (() => void) | undefined;
/** The promise of the current job. */
let job: Work | undefined;
/** The async functions and executors that have begun in this job, and still run. */
let calls: Work[] = [];
/** An `await` of anything but a native promise creates this promise, and then derives another from it. */
let wrapper: Work | undefined;
let isInSdk = false;

const hooks = {
  init(promise: Promise<unknown>, parent?: Promise<unknown>): void {
    const work = parent ? derive(workOf(parent)) : new Work(runningWork());
    works.set(promise, work);
    if (parent || isInSdk) return;
    work.isInExecutor = isCalledBy(Promise);
    // No code runs on behalf of this promise, so no hook would report the end of its call.
    if (!work.isInExecutor && isCalledBy(withResolvers)) return;
    calls.push(work);
  },
  before(promise: Promise<unknown>): void {
    job = works.get(promise);
    calls = [];
  },
  settled(promise: Promise<unknown>): void {
    if (calls.length > 0 && calls.at(-1) === works.get(promise)) calls.pop();
  },
};

function derive(source: Work): Work {
  const running = source === wrapper ? source.creator : runningWork();
  // A chain of jobs would grow with each `await`.
  const work = new Work(running?.isDerived ? running.creator : running, true);
  if (source !== work.creator) source.users.push(work);
  if (isInSdk || calls.length === 0 || source === wrapper) return work;
  if (source === running) wrapper = work;
  // The hooks report `then` and `await` alike, but only the latter returns to the caller.
  if (source === running || !isCalledBy(Reflect.get(Promise.prototype, "then"))) calls.pop();
  return work;
}

export function followWork(): void {
  stopHooks ??= promiseHooks.createHook(hooks) as () => void;
}

export function stopFollowingWork(): void {
  stopHooks?.();
  stopHooks = job = wrapper = undefined;
  calls = [];
}

export function workOf(promise: object): Work {
  return works.get(promise) ?? works.set(promise, new Work()).get(promise)!;
}

export function runningWork(): Work | undefined {
  while (!isInSdk && calls.at(-1)?.isInExecutor && !isCalledBy(Promise)) calls.pop();
  return calls.at(-1) ?? job;
}

export function isSdkRunning(): boolean {
  return isInSdk;
}

/** Runs code of the SDK, whose promises belong to the running code. */
export function asSdk<T>(code: () => T): T {
  return runAs(runningWork(), true, code);
}

/** Runs the body of a block, whose losers are its own. */
export function asBlock<T>(body: () => T): T {
  return runAs(undefined, false, body);
}

function runAs<T>(work: Work | undefined, isSdk: boolean, code: () => T): T {
  const outer = { job, calls, isInSdk };
  job = work;
  calls = [];
  isInSdk = isSdk;
  try {
    return code();
  } finally {
    ({ job, calls, isInSdk } = outer);
  }
}
