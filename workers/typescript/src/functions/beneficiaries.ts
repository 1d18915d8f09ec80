// Tells the steps of a native race's losers from work that nothing awaits.
//
// V8's promise hooks give each promise its beneficiaries: the code that has created it, and the promises that `then` or
// `await` derives from it. A step is given up if these lead to a pending loser. Unlike the graph in `promise-graph.ts`,
// which finds one function that waits, this one must miss none, or it would suspend correct code.
//
// The readers of a promise are fewer: only those that get its outcome. They show which code has received a signal.
import { inspect } from "node:util";
import { promiseHooks } from "node:v8";
import { functionOfHook, isCalledBy, mayBeRunning } from "./source-line.js";

export class Work {
  readonly users: Work[] = [];
  /** It has lost a native race, and is still pending. */
  isLosing = false;
  /** It was created by `new Promise`, or by a built-in function inside such an executor. */
  isInExecutor = false;
  isSettled = false;
  /** The number of jobs that have run for it. */
  jobs = 0;
  /** For the promise of an async function: the position at which that begins. */
  place?: string;
  /** For a promise that `await` derives: that of the waiting function. A callback from `then` resumes no function. */
  resumes?: Work;
  /** The application has derived it with `then`. Optimised code calls that for `catch` without a frame of its own. */
  hasCallback = false;
  /** For the result of a combinator: the members whose outcomes it has. It is empty until that is decided. */
  sources?: Set<Work>;
  /** If this is set, it gets the promise once that has settled. */
  outcome?: Promise<unknown> | null;

  constructor(
    public creator?: Work,
    readonly isDerived = false,
  ) {}

  get servesLoser(): boolean {
    for (const { isLosing } of this.beneficiaries()) if (isLosing) return true;
    return false;
  }

  /** The promise of the code that runs in a job of this one. */
  get owner(): Work {
    return this.resumes ?? this;
  }

  /** A combinator has settled without it. */
  get hasLost(): boolean {
    return this.users.some(({ sources }) => !!sources?.size && !sources.has(this));
  }

  /** Only `inspect` shows the value of a promise without a further job, which would change the order of a replay. */
  get hasValue(): boolean {
    const options = { depth: 0, customInspect: false, showProxy: true, maxStringLength: 0 };
    return !!this.outcome && !/^[^{]*\{\s*(?:undefined|<rejected>)/.test(inspect(this.outcome, options));
  }

  /** The last async function that gets its outcome. */
  get outermostReader(): Work | undefined {
    return [...this.readers()].findLast(({ place }) => place);
  }

  /** Lets `hasValue` answer for its readers, including those that a combinator has yet to pass it to. */
  keepOutcomes(): void {
    for (const work of this.beneficiaries()) work.outcome ??= null;
  }

  /** This promise, and those that have or will get its outcome, nearest first. */
  readers(): Set<Work> {
    const found = new Set<Work>([this]);
    for (const work of found) {
      for (const user of work.users) if (user.sources?.has(work) ?? true) found.add(user.owner);
    }
    return found;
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
let followsReaders = false;

const hooks = {
  init(promise: Promise<unknown>, parent?: Promise<unknown>): void {
    // eslint-disable-next-line @typescript-eslint/unbound-method
    const place = parent || isInSdk ? undefined : functionOfHook(hooks.init);
    const work = parent ? derive(workOf(parent)) : new Work(runningWork(place));
    works.set(promise, work);
    if (parent || isInSdk) return;
    work.place = place;
    work.isInExecutor = !place && isCalledBy(Promise);
    // No code runs on behalf of this promise, so no hook would report the end of its call.
    if (!work.isInExecutor && !place && isCalledBy(withResolvers)) return;
    calls.push(work);
  },
  before(promise: Promise<unknown>): void {
    job = works.get(promise);
    if (job) job.jobs++;
    calls = [];
  },
  settled(promise: Promise<unknown>): void {
    const work = works.get(promise);
    if (!work) return;
    work.isSettled = true;
    if (work.outcome === null) work.outcome = promise;
    // The functions that it has called have returned too.
    if (calls.includes(work)) calls.length = calls.indexOf(work);
  },
};

function derive(source: Work): Work {
  const running = source === wrapper ? source.creator : runningWork();
  // A chain of jobs would grow with each `await`.
  const work = new Work(running?.isDerived ? running.creator : running, true);
  if (source !== work.creator) source.users.push(work);
  work.resumes = source.resumes;
  if (isInSdk || source.resumes || (calls.length === 0 && !followsReaders)) return work;
  if (source === running) wrapper = work;
  // Resolving a promise with another takes a job of its own, whose `then` acts like an `await`.
  const isResolution = running === job && !!job && job.jobs > Number(job.isDerived);
  // The hooks report `then` and `await` alike, but only the latter returns to the caller.
  if (source !== running?.owner && !isResolution && isCalledBy(Reflect.get(Promise.prototype, "then"))) {
    work.hasCallback = true;
    return work;
  }
  work.resumes = running?.owner;
  calls.pop();
  return work;
}

export function followWork({ withReaders }: { withReaders: boolean }): void {
  followsReaders = withReaders;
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

/** `begun` is the position of an async function that is on the stack, but not yet among the calls. */
export function runningWork(begun?: string): Work | undefined {
  while (!isInSdk && calls.length > 0 && hasReturned(calls.at(-1)!, begun)) calls.pop();
  return calls.at(-1) ?? job;
}

/** No hook reports the end of an executor, or of an async function that returns a promise. */
function hasReturned({ isInExecutor, place }: Work, begun?: string): boolean {
  return isInExecutor ? !isCalledBy(Promise) : !!place && !mayBeRunning(place, place === begun ? 2 : 1);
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
