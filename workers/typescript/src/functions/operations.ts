// Turns the calls of a function's code into steps. Callers see the types of `FunctionContext`.
import { types } from "node:util";
import { attempt, messageOf } from "../errors.js";
import { parse, stringify } from "../json.js";
import type { Logger } from "../options.js";
import type { Schema } from "../schema.js";
import { scope } from "../scope.js";
import { checkInput, type Handler } from "../task.js";
import { START_RETRY, startBody, startedId } from "./api-calls.js";
import { runningWork, workOf } from "./beneficiaries.js";
import type { BodyOptions, Duration, FunctionContext, IdentityOptions, InlineStepOptions } from "./context.js";
import type { Iteration, ScopeOptions, StartStepOptions, StepOptions, WaitOptions } from "./context.js";
import { decode, decodeSignal, type Source } from "./decoding.js";
import type { SignalRef, Target } from "./definition.js";
import { noteRequest } from "./guards.js";
import { nameOf as stepNameOf, specOf } from "./journal.js";
import { stepId } from "./names.js";
import { opaque } from "./opaque-references.js";
import { calledBy } from "./promise-graph.js";
import { iterationOf } from "./protocol.js";
import { type Branches, enterRace, raceResult } from "./race.js";
import type { Replay } from "./replay.js";
import { HAS_ATTEMPTS, runAttempts, scopePolicy, splitRetry, withFinalErrors } from "./retries.js";
import { callingFunctions, sourceLine } from "./source-line.js";
import { digestOf, durationMs, excerptOf, hash, oneOf, settingsOf, type Spec, targetSpec } from "./spec.js";
import { type Convert, type Step, StepHandle, type StepRequest } from "./step.js";
import { areOptions } from "./step-arguments.js";

const MAX_OPEN_STEPS = 10_000;
/** Enough for the SDK and four nested helpers. */
const WAIT_FRAMES = 6;

interface Operation extends StepRequest {
  convert?: Convert;
  signal?: SignalRef;
  target?: Target;
  /** Runs the code of a block that has no result. */
  enter?: (step: Step) => void;
}

type Handle = StepHandle<never>;
type RepeatBody = (state: never, iteration: number) => unknown;

export class Operations implements FunctionContext {
  readonly executionId: string;
  readonly run: number;
  readonly #replay: Replay;
  #ignoredCalls = 0;

  constructor(replay: Replay) {
    this.#replay = replay;
    this.executionId = replay.invocation.executionId;
    this.run = replay.invocation.run;
  }

  get log(): Logger {
    const replay = this.#replay;
    const writer = (level: keyof Logger) => (message: string) => {
      if (!replay.isRepeatedTurn || scope.getStore()?.ctx) replay.log(level, message);
    };
    return { info: writer("info"), warn: writer("warn") };
  }

  step(name: string, body: Handler<never, unknown>, value?: unknown, given?: InlineStepOptions): Handle {
    if (given === undefined && areOptions(body, value) && !this.#wasInput(name, value)) {
      return this.step(name, body, undefined, value);
    }
    const { output, ...options } = given ?? {};
    const [retry, classes] = splitRetry(options.retry);
    return this.#add(name, { ...options, retry } as StepOptions, () => {
      checkBody(body);
      const handler = withFinalErrors(body as Handler<unknown, unknown>, classes, this.#replay.options);
      const input = this.#replay.payload("input", value, Infinity);
      return { ...this.#inline(handler, input, options), bodies: [body], convert: this.#decoder(output) };
    });
  }

  start(name: string, target: Target, input: unknown, { id, ...options }: StartStepOptions = {}): Handle {
    const replay = this.#replay;
    options.retry ??= START_RETRY;
    return this.#add(name, options, () => {
      if (targetSpec(target).kind !== "workflow") throw new TypeError("only a workflow or function can be started");
      const json = replay.payload("input", input);
      const { spec, payload } = this.#inline(() => {}, stringify({ workflow: target.name, id, input }), options);
      // The mock of a test may return null.
      const convert: Convert = (started, { step }) => started ?? id ?? startedId(replay, step);
      return { spec, payload, inline: { body: startBody(replay, target, json, id), input: "null" }, convert };
    });
  }

  call(name: string, target: Target, input: unknown, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => {
      const request = this.#withInput(targetSpec(target), input);
      const decoder = "handler" in target ? undefined : this.#decoder(target.output);
      return { ...request, target, convert: decoder && ((...result) => checkInput(() => decoder(...result))) };
    });
  }

  sleep(name: string, duration: Duration, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => ({ spec: { kind: "sleep", ms: durationMs(duration, "the duration") } }));
  }

  sleepUntil(name: string, time: Date | number, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => {
      if (!Number.isFinite(time?.valueOf())) throw new TypeError("the time must be a valid Date or milliseconds");
      return { spec: { kind: "sleep_until", ms: Math.max(0, Math.ceil(Number(time))) } };
    });
  }

  waitForSignal(name: string, signal: SignalRef, options?: WaitOptions): Handle {
    return this.#add(name, options, () => {
      const convert: Convert = (payload, _, step) => decodeSignal(this.#sourceOf(step), signal, payload);
      return { spec: waitSpec(signal, options), signal, convert: signal.payload && convert };
    });
  }

  receiveSignal(name: string, signal: SignalRef, options?: WaitOptions): Handle {
    return this.#add(name, options, () => {
      if (signal?.keyed) throw new TypeError("a keyed signal has no reply; use waitForSignal");
      const key = options?.key;
      const convert: Convert = async (value, _, wait) => ({
        payload: await decodeSignal(this.#sourceOf(wait), signal, value),
        reply: (reply: unknown, identity?: IdentityOptions) => this.#reply(wait.key, reply, { key, ...identity }),
        toJSON() {
          throw new TypeError("a received signal cannot leave its scope; reply there, and pass on its payload");
        },
      });
      return { spec: waitSpec(signal, options), convert };
    });
  }

  sendSignal(name: string, signal: SignalRef, execution: string, value: unknown, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => {
      const payload = this.#replay.payload("payload", value, Infinity);
      const digest = digestOf(`[${JSON.stringify(String(execution))},${payload}]`);
      return { spec: { kind: "signal", target: nameOf(signal), execution, digest }, payload };
    });
  }

  scope(name: string, body: () => unknown, { retry, output, ...options }: ScopeOptions & BodyOptions = {}): Handle {
    return this.#add(name, options, () => {
      checkBody(body);
      const policy = scopePolicy(retry);
      // A recorded scope keeps its excerpt, and so its structure.
      const enter = (step: Step): void =>
        this.#replay.enter(
          step,
          step.spec.excerpt === HAS_ATTEMPTS ? () => runAttempts(this, body, policy) : body,
          body,
        );
      const spec = { kind: "scope", excerpt: retry && HAS_ATTEMPTS };
      return { spec, enter, bodies: [body], convert: this.#decoder(output) };
    });
  }

  race(name: string, bodies: Record<string, () => unknown>, options?: IdentityOptions): Handle {
    const replay = this.#replay;
    return this.#add(name, options, (parent) => {
      const branches: Branches = new Map();
      for (const [name, body] of Object.entries(bodies)) {
        checkBody(body);
        if (branches.has(this.#idOf(name))) throw new TypeError(`two branches have the step id "${stepId(name)}"`);
        branches.set(stepId(name), { name, body });
      }
      if (branches.size === 0) throw new TypeError("a race needs at least one branch");
      const enter = (race: Step): void => enterRace(replay, race, branches);
      return {
        spec: { kind: "race" },
        enter,
        bodies: Object.values(bodies),
        convert: raceResult(replay, parent, branches),
      };
    });
  }

  repeat(name: string, state: unknown, body: RepeatBody, options?: IdentityOptions): Handle {
    const replay = this.#replay;
    return this.#add(name, options, () => {
      checkBody(body);
      const json = replay.payload("state", state, Infinity);
      const enter = (step: Step): void => {
        replay.open.enter(step);
        this.#iterate(step, 0, parse(json), body);
      };
      const convert: Convert = (last) => opaque((last as Iteration<unknown>).value);
      return { spec: { kind: "repeat", digest: digestOf(json) }, enter, bodies: [body], convert };
    });
  }

  publish(name: string, value: unknown, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => ({ ...this.#withInput({ kind: "publish" }, value), convert: () => null }));
  }

  setAttributes(name: string, values: object, options?: IdentityOptions): Handle {
    return this.#add(name, options, () => ({
      ...this.#withInput({ kind: "attributes" }, attributeValues(values)),
      convert: () => null,
    }));
  }

  now(options?: IdentityOptions): Handle {
    const convert: Convert = (_, { finishedAtMs = 0 }) => new Date(finishedAtMs);
    return this.#add("now", options, () => ({ spec: { kind: "value" }, convert }));
  }

  random(name: string): number {
    return parseInt(this.#derive(`random:${name}`).slice(0, 13), 16) / 2 ** 52;
  }

  uuid(name: string): string {
    return this.#derive(`uuid:${name}`).replace(/(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
  }

  continueAsNew(given: unknown): Handle {
    const replay = this.#replay;
    let input = given;
    const spec = { kind: "continue_as_new", source: sourceLine() };
    const add = (): Handle =>
      this.#add("continue_as_new", undefined, (parent) => {
        if (parent !== replay.root) throw new Error("only the function itself can continue as new, not a scope");
        replay.signals.onEnd(parent);
        replay.stored.onReturn(parent);
        return { ...this.#withInput(spec, input), enter: () => replay.open.leave(parent) };
      });
    if (replay.currentScope() !== replay.root) return add();
    const handle: Handle = new StepHandle();
    replay.unhandled.continuing.push(workOf(StepHandle.promiseOf(handle)), ...[runningWork() ?? []].flat());
    // The input is serialised last, so that it has what the listeners have added to it.
    if (typeof given !== "function") replay.signalTrials.onPlainInput(given, spec.source);
    replay.listeners.end(replay.root, () => {
      try {
        if (typeof input === "function") input = (input as () => unknown)();
      } catch (error) {
        replay.onBug(error);
        return true;
      }
      if (input instanceof Promise) replay.invalid(`the input of continueAsNew at ${spec.source} is a promise`);
      const isReady = replay.signalTrials.mayEnd(replay.root, "continue", input);
      if (isReady) void add();
      return isReady;
    });
    return handle;
  }

  /** A misuse fails the activation and returns a promise that never settles, so that no `catch` can hide it. */
  #add(name: string, options: IdentityOptions | undefined, describe: (parent: Step) => Operation): Handle {
    const replay = this.#replay;
    const parent = replay.currentScope();
    if (!parent?.block) {
      replay.looseEnds.onIgnoredRequest(String(name), (block) => attempt(() => describe(block).spec.kind));
      // Only an exception ends a loop that awaits nothing.
      if (replay.failure && ++this.#ignoredCalls > MAX_OPEN_STEPS) throw new Error(replay.failure.errorMessage);
      return new StepHandle();
    }
    try {
      const id = this.#idOf(name);
      noteRequest(replay, id);
      if (parent.block.open.size >= MAX_OPEN_STEPS) {
        throw new RangeError(`a scope has at most ${MAX_OPEN_STEPS} open steps; await some before you add more`);
      }
      const operation = describe(parent);
      if (options !== undefined) Object.assign(operation.spec, settingsOf(options));
      if (options?.late !== undefined) oneOf(options.late, "late", ["run", "skip"]);
      const identity = options?.was === undefined ? options : { ...options, was: this.#idOf(options.was) };
      const step = replay.request(parent, id, operation, identity);
      const { signal, target, payload } = operation;
      step.signal = signal;
      if (target && parent.parent?.spec.kind === "race") step.call = { target, payload };
      if (step.spec.kind === "await" || (["race", "scope"].includes(step.spec.kind) && replay.hasSignals))
        step.callers = callingFunctions(callingFunctions, WAIT_FRAMES);
      if (operation.enter && replay.mayEnter(step)) operation.enter(step);
      const cancel = (): void => replay.cancel(step);
      return calledBy(undefined, () => new StepHandle(step, operation.convert, cancel));
    } catch (error) {
      replay.invalid(`${parent.key}.${String(name)} at ${sourceLine()}: ${messageOf(error)}`);
      // A trial and a finished block record no failure, so nothing else would end such a loop.
      if (!replay.failure && ++this.#ignoredCalls > MAX_OPEN_STEPS) throw error;
      return new StepHandle();
    }
  }

  /** The name derives from the wait's recorded key, so that it stays the same when the wait is renamed. */
  #reply(wait: string, value: unknown, options: IdentityOptions): Handle {
    return this.#add(`${stepNameOf(wait).slice(0, 58)}_reply`, options, () => ({
      ...this.#withInput({ kind: "reply", target: wait }, value),
      convert: () => null,
    }));
  }

  #sourceOf({ key, parent }: Step): Source {
    return { replay: this.#replay, block: parent!, step: key };
  }

  #decoder(schema: Schema<unknown> | undefined): Convert | undefined {
    if (schema !== undefined && !schema?.["~standard"])
      throw new TypeError("output must be a Standard Schema validator");
    return schema && ((value, _, step) => decode(this.#sourceOf(step), schema, value, "output"));
  }

  #idOf(name: string): string {
    const id = stepId(name);
    if (this.#replay.definition.retired?.includes(id)) throw new Error(`the name "${name}" is listed in "retired"`);
    return id;
  }

  #inline(body: Handler<unknown, unknown>, input: string, { compensate }: ScopeOptions): StepRequest {
    // Only a compensation needs the input outside this process.
    const isSent = compensate !== undefined || this.#replay.options.sendsInlineInputs;
    const digest = digestOf(input);
    const spec = { kind: "inline", digest, excerpt: digest && excerptOf(input) };
    return { spec, payload: isSent ? input : undefined, inline: { body, input } };
  }

  /** Releases up to 0.9.0 took options in this place for the input. A step that they recorded stays as it is. */
  #wasInput(name: string, options: unknown): boolean {
    const parent = this.#replay.currentScope();
    const record = parent && this.#replay.journal.get(parent.nextKey(name));
    const digest = record && specOf(record).digest;
    return !!digest && digest === attempt(() => digestOf(stringify(options)));
  }

  #withInput(spec: Spec, input: unknown): StepRequest {
    const payload = this.#replay.payload("input", input, Infinity);
    return { spec: { ...spec, digest: digestOf(payload) }, payload };
  }

  #iterate(repeat: Step, previous: number, state: unknown, body: RepeatBody): void {
    const replay = this.#replay;
    const step = replay.requestIteration(repeat, previous);
    const number = iterationOf(step.key);
    step.onResult = ({ payload = "", error }) => {
      const result = error ? undefined : (parse(payload) as Iteration<unknown>);
      if (result?.done === false) this.#iterate(repeat, number, result.value, body);
      else replay.open.leave(repeat);
    };
    if (!replay.mayEnter(step)) return;
    const iteration = async (): Promise<unknown> => {
      const { done, value = null } = ((await body(opaque(state) as never, number)) ?? {}) as Partial<
        Iteration<unknown>
      >;
      if (typeof done !== "boolean") replay.invalid(`${step.toString()} must return { done: boolean, value }`);
      return { done, value };
    };
    replay.enter(step, iteration, body);
  }

  /** Open runs depend on these values, so the formula must never change. */
  #derive(name: string): string {
    const parent = this.#replay.currentScope();
    return hash(JSON.stringify([this.#replay.invocation.seed, parent?.key, name, parent?.count(name)]));
  }
}

function checkBody(body: unknown): void {
  if (typeof body !== "function") throw new TypeError("the body must be a function, not the result of calling one");
}

/** A time is in milliseconds since 1970. */
function attributeValues(values: object): object {
  if (typeof values !== "object" || !values || Symbol.iterator in values) {
    throw new TypeError('the attributes must be an object, such as { stage: "paid" }');
  }
  return Object.fromEntries(Object.entries(values).map(([name, it]) => [name, types.isDate(it) ? it.getTime() : it]));
}

function waitSpec(signal: SignalRef, options?: WaitOptions): Spec {
  const key = options?.correlationKey;
  const spec = { kind: "await", target: nameOf(signal), digest: key === undefined ? undefined : hash(String(key)) };
  if (Boolean(signal.keyed) !== (key !== undefined)) {
    throw new TypeError('"correlationKey" on the wait and "keyed" on the signal must be set together');
  }
  return spec;
}

function nameOf(signal: SignalRef): string {
  if (signal?.kind !== "signal") throw new TypeError("the signal must come from signalRef");
  return signal.name;
}
