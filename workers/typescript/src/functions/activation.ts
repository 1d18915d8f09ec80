// Drives one activation over the function protocol: journal, updates, inline steps and parking.
//
// Events only change the state and wake the activation. `advance` then decides what to send.
import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";
import { textOf } from "../json.js";
import { type FailureReport, type Outcome, sdkFailure } from "../outcome.js";
import type { FunctionDefinition } from "./definition.js";
import { HANDOVER_DELAY_MS, hasOtherBuilds } from "./handover.js";
import type { FunctionHost } from "./host.js";
import { entryBytes, MAX_ENTRIES } from "./protocol.js";
import type { ActivationTask, Entry, StepRecord, UpdateRequest, UpdateResponse } from "./protocol.js";
import { omittedSteps } from "./reentry.js";
import { Replay } from "./replay.js";
import type { Runnable } from "./scheduler.js";
import type { Step } from "./step.js";

const POLL_MS = 20_000;
const RETRY_POLL_MS = 500;
const RESEND_WAIT_MS = 100;
const MAX_DISPATCHES = 100;
const MAX_UPDATE_BYTES = 1 << 20;
const LONG_REPLAY_STEPS = 1_000;
/** Up to this size, a journal is read in full, so that the replay can enter all finished blocks. */
const SHORT_JOURNAL_STEPS = 500;
/** The node lists the retries as a problem, and may give them to another worker. */
const STALLED: FailureReport = {
  errorCode: "WORKER_STALLED",
  errorMessage:
    "all slots of the worker are held by handlers that ignore their timeout or cancellation; " +
    "make them obey their `signal`, and restart the worker",
  retryable: true,
  unknown: false,
  retryAfterMs: 10_000,
};

export class Activation implements Runnable {
  readonly id: number;
  slowestBodyMs?: number;
  #state: "loading" | "running" | "passing" | "leaving" | "ended" = "loading";
  #replay?: Replay;
  readonly #journal: StepRecord[] = [];
  /** This build has added the newest step, so no other code can know the run better. */
  #isNewestBuild = false;
  #hasOtherBuilds = false;
  #cursor = 0;
  /** The request in flight that has entries or has reserved slots. */
  #update?: UpdateRequest;
  /** A poll without slots does not return when an inline step is scheduled, so one of each kind can be open. */
  readonly #polls = { results: false, tasks: false };
  /** The node has applied no entry of the last update, as during a pause. */
  #isStalled = false;
  #hasReadySteps = false;
  /** Inline steps are scheduled, and no limit or pause is known to hold them back. */
  #needsSlots = false;
  #shouldPark = false;
  /** True from a redelivery until the next entry. It then parks when idle, or each crash would use up a dispatch. */
  #isRedelivered: boolean;
  /** Inline steps whose outcome is not reported, by token. */
  readonly #bodies = new Map<string, Step>();
  readonly #outcomes: [token: string, step: Step, outcome: Outcome][] = [];
  #occupiedSlots = 1;

  constructor(
    private readonly host: FunctionHost,
    readonly definition: FunctionDefinition,
    readonly task: ActivationTask,
  ) {
    this.id = task.id;
    this.#isRedelivered = task.isRedelivered;
    if (task.hasJournal) this.#request({ journalAfter: "", buildId: host.options.buildId });
    else this.#start();
    host.wake(this);
  }

  advance(): Replay | undefined {
    const replay = this.#replay;
    if (!replay) return undefined;
    if (replay.failure) this.#onFailure(replay.failure);
    else if (this.host.isStalled && this.#state === "running" && !replay.hasTurn && this.#demand(replay).count > 0) {
      this.#fail(STALLED);
    }
    const isRunning = this.#state === "running";
    if (isRunning && replay.needsFullJournal) {
      [this.#state, this.#replay] = ["loading", undefined];
      return void this.#request({ journalAfter: "" });
    }
    if (!isRunning || !replay.hasTurn)
      for (const finished of this.#outcomes.splice(0)) this.#report(replay, ...finished);
    if (!isRunning) return undefined;
    if (replay.hasTurn) {
      this.host.markBusy(this);
      this.#shouldPark = false;
      return replay;
    }
    if (!this.#update) this.#sendUpdate(replay);
    if (!replay.needsRestart) this.#waitOrPark(replay);
    else if (!this.#update) this.#leave("restart");
    return undefined;
  }

  onResponse(request: UpdateRequest, response: UpdateResponse): void {
    if (request === this.#update) {
      this.#update = undefined;
      this.#replay?.entries.splice(0, response.applied);
      this.#isStalled = request.entries.length > 0 && response.applied === 0;
    } else this.#polls[pollKind(request)] = false;
    for (const task of response.tasks) this.#runBody(request, task);
    if (response.error !== undefined) {
      // The cause may be the output of an inline step. That step then fails, and the next attempt goes on.
      this.#fail({ errorCode: "FUNCTION_INVALID", errorMessage: response.error, retryable: true, unknown: false });
    } else if (response.ended) this.#end();
    else if (this.#state === "loading") this.#onJournal(request, response);
    else if (this.#state === "running") this.#onProgress(request, response);
    else if (this.#state === "leaving" && ["park", "restart"].includes(request.entries[0]?.action ?? "")) {
      this.#request({ entries: request.entries, waitMs: RESEND_WAIT_MS });
    }
    this.host.wake(this);
  }

  /** Handles the cancellation of the activation or of one of its inline steps. */
  onCancel(token: string): void {
    const step = this.#bodies.get(token);
    // The body may ignore its cancellation, so the step's result or retry must come from a poll.
    if (step) this.#replay?.open.running.delete(step);
    else this.#leave("restart");
    this.host.wake(this);
  }

  /** A body that ignores its cancellation must not keep the function in this worker. */
  onOverdue(token: string): void {
    this.#bodies.delete(token);
    this.host.wake(this);
  }

  /** Ends the activation without the node, because the session is over. */
  abandon(): void {
    if (this.#state !== "ended") this.host.send({ type: "release", token: this.task.token });
    this.#end();
    this.host.wake(this);
  }

  park(): void {
    this.#shouldPark = true;
    this.host.wake(this);
  }

  #start(isSampled = false): void {
    const { host, definition, task } = this;
    const records = this.#journal.splice(0);
    this.#isNewestBuild ||= isSampled;
    this.#hasOtherBuilds = !this.#isNewestBuild && hasOtherBuilds(records, host.options.buildId);
    const omitted = isSampled ? omittedSteps(task.path, records) : 0;
    if (omitted > 0 && omitted <= SHORT_JOURNAL_STEPS) return void this.#request({ journalAfter: "" });
    const options = omitted > 0 ? { ...host.options, isSampled } : host.options;
    this.#replay = new Replay(definition, task, records, options, () => host.wake(this));
    this.#state = "running";
    if (records.length > 0) host.options.onReplay({ function: definition.name, steps: records.length });
    const { requiredSteps } = this.#replay;
    if (requiredSteps > LONG_REPLAY_STEPS) {
      this.#replay.warn(`replaying ${requiredSteps} steps; use ctx.repeat, which resumes at its open iteration`);
    }
  }

  #onJournal({ buildId }: UpdateRequest, { steps, cursor, journalAfter, isSampled }: UpdateResponse): void {
    for (const step of steps) this.#journal.push(step);
    this.#cursor = cursor;
    // The journal does not say whether an open inline step is scheduled.
    this.#needsSlots = true;
    if (journalAfter === undefined) this.#start(isSampled);
    else this.#request({ journalAfter, buildId });
  }

  #onProgress(request: UpdateRequest, { steps, cursor, tasks, hasReadySteps }: UpdateResponse): void {
    for (const step of steps) if (step.seq > this.#cursor) this.#replay?.receive(step);
    this.#cursor = Math.max(this.#cursor, cursor);
    this.#hasReadySteps = hasReadySteps;
    this.#needsSlots = hasReadySteps && (tasks.length > 0 || request.freeSlots === 0);
  }

  #runBody(request: UpdateRequest, task: Omit<Task, "input">): void {
    const { token } = task;
    const step = this.#replay?.open.get(task.stepId);
    if (!step?.inline) {
      const outcome = { ...sdkFailure("STOPPED", "the function no longer waits for this step"), unknown: false };
      return this.host.send({ type: "result", token, outcome });
    }
    this.#bodies.set(token, step);
    this.#replay?.open.running.add(step);
    this.host.runBody(this, request, task, step.inline, (outcome) => this.#outcomes.push([token, step, outcome]));
  }

  /** If no other result can come first, the code continues at once, and the output shares the next step's commit. */
  #report(replay: Replay, token: string, step: Step, outcome: Outcome): void {
    this.#bodies.delete(token);
    const isCurrent = replay.open.running.delete(step) && !step.hasResult && !step.isCancelled;
    const isNext =
      this.#state === "running" && !replay.needsRestart && replay.journal.isReplayed && replay.entries.length === 0;
    const fits = "output" in outcome && outcome.output.length <= this.task.maxPayloadBytes;
    if (!(
      isCurrent &&
      isNext &&
      fits &&
      replay.open.isAlone(step) &&
      this.host.lastOutput.save(token, outcome.output)
    )) {
      return this.host.send({ type: "result", token, outcome });
    }
    const payload = textOf(outcome.output);
    replay.entries.push({ action: "complete", token, payload, seen: replay.signals.seen });
    replay.receive({ step: step.key, seq: this.#cursor + 1, payload, isLocal: true });
  }

  /** The inline steps that may start. During a replay, those are only the late ones. */
  #demand({ open, journal, needsRestart }: Replay): { count: number; only?: string[] } {
    if (this.host.isStopping || needsRestart) return { count: 0 };
    if (journal.isReplayed) return { count: Math.min(open.undispatched, MAX_DISPATCHES) };
    const only = [];
    for (const step of open.late) {
      if (step.inline && !open.running.has(step) && only.push(step.key) === MAX_DISPATCHES) break;
    }
    return { count: only.length, only };
  }

  #sendUpdate(replay: Replay): void {
    const { count, only } = this.#demand(replay);
    if (count === 0) this.#needsSlots = false;
    if (replay.entries.length === 0 && !this.#needsSlots) return;
    const entries = firstEntries(replay.entries, Math.min(MAX_UPDATE_BYTES, this.task.maxPayloadBytes));
    const isPrefetch = count === 1 && !this.#isStalled && !replay.open.hasTimedBodies && this.host.mayPrefetch(this);
    const freeSlots = isPrefetch ? 1 : this.host.grantSlots(this, this.#isStalled ? 0 : count);
    if (entries.length === 0 && freeSlots === 0) return;
    if (entries.length > 0) this.#isRedelivered = false;
    const hasMoreEntries = entries.length < replay.entries.length;
    const waitMs = this.#isStalled ? POLL_MS : 0;
    this.#update = this.#request({ entries, hasMoreEntries, freeSlots, isPrefetch, only, waitMs });
  }

  #waitOrPark(replay: Replay): void {
    const isIdle = this.#bodies.size === 0 && (this.#isStalled || (!this.#update && !this.#needsSlots));
    // A function with a scheduled inline step would be activated again at once.
    const canPark = isIdle && (this.#isStalled || (!replay.hasEnded && (!this.#hasReadySteps || this.host.isStopping)));
    const parksAtOnce = !this.#isStalled && (this.#isRedelivered || replay.open.areLongSleeps);
    if (canPark && (this.#shouldPark || this.host.isStopping || parksAtOnce)) {
      return this.#leave(this.#isStalled ? "restart" : "park");
    }
    if (canPark) this.host.markIdle(this);
    else this.host.markBusy(this);
    // Neither the last commit nor a prefetch needs a slot.
    const onlyCommits = (replay.hasEnded || this.#update?.isPrefetch) && this.#bodies.size === 0;
    const slots = canPark || ((isIdle || onlyCommits) && !this.host.isFull) ? 0 : Math.max(1, this.#bodies.size);
    if (slots !== this.#occupiedSlots) this.host.send({ type: "occupy", token: this.task.token, slots });
    this.#occupiedSlots = slots;
    if (!this.#update && (replay.hasEnded || replay.open.waiting > replay.open.running.size)) this.#poll(replay);
  }

  /** A poll reserves no slot. If the worker is full when its task arrives, that task waits in the runner. */
  #poll(replay: Replay): void {
    if (this.#polls.tasks) return;
    const { count, only } = this.#demand(replay);
    // A timeout would run during that wait, so such a retry is found by short polls, and then gets a reserved slot.
    const poll =
      count > 0 && replay.open.hasTimedBodies && !this.#hasReadySteps
        ? { freeSlots: 0, waitMs: RETRY_POLL_MS }
        : { freeSlots: this.host.grantSlots(this, Math.min(1, count)), only, waitMs: POLL_MS };
    const kind = pollKind(poll);
    if (!this.#polls[kind]) this.#request(poll);
    this.#polls[kind] = true;
  }

  #request(fields: Partial<UpdateRequest>): UpdateRequest {
    const defaults = { id: 0, token: this.task.token, cursor: this.#cursor, entries: [], freeSlots: 0, waitMs: 0 };
    return this.host.request(this, Object.assign(defaults, fields));
  }

  #leave(action: "park" | "restart"): void {
    if (this.#state === "leaving" || this.#state === "ended") return;
    this.#state = "leaving";
    this.host.markBusy(this);
    this.#request({ entries: [{ action, seen: this.#replay?.signals.seen ?? 0 }] });
  }

  #onFailure(failure: FailureReport): void {
    if (failure.errorCode !== "FUNCTION_DIVERGED" || !this.#hasOtherBuilds) return this.#fail(failure);
    if (this.#state !== "running") return;
    if (!this.host.handovers.take(this.task)) return this.#fail({ ...failure, retryable: true });
    this.#state = "passing";
    this.host.markBusy(this);
    setTimeout(() => this.onCancel(this.task.token), HANDOVER_DELAY_MS).unref();
  }

  #fail(outcome: FailureReport): void {
    if (this.#state === "ended") return;
    this.#end();
    this.#replay?.warn(`${outcome.errorCode}: ${outcome.stack ?? outcome.errorMessage}`);
    this.host.send({ type: "result", token: this.task.token, outcome });
  }

  /** Outputs that may not be applied become ordinary results, so that their steps do not run again. */
  #end(): void {
    this.#state = "ended";
    for (const { token, payload } of this.#replay?.entries.splice(0) ?? []) {
      if (token) this.host.send({ type: "result", token, outcome: { output: new TextEncoder().encode(payload) } });
    }
    this.host.remove(this);
  }
}

function pollKind({ freeSlots, waitMs }: Pick<UpdateRequest, "freeSlots" | "waitMs">): "tasks" | "results" {
  return freeSlots > 0 || waitMs === RETRY_POLL_MS ? "tasks" : "results";
}

/** The entries of the next update. The first is always included. */
function firstEntries(entries: Entry[], maxBytes: number): Entry[] {
  let bytes = 0;
  const end = entries.findIndex((entry, index) => index === MAX_ENTRIES || (bytes += entryBytes(entry)) > maxBytes);
  return entries.slice(0, end < 0 ? undefined : Math.max(1, end));
}
