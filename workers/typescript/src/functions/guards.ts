// Reports a clock, random number, timer or socket that a function's code uses outside a step.
//
// A socket counts whoever opens it. Otherwise only a direct call from function code counts, so that loggers and other
// libraries may read the clock. By default, that is the code of a function or block, each JavaScript function that
// requests a step, and their inline callbacks, which is safe in a bundle. Strict guards add the whole files that define
// a function or request a step.
import crypto from "node:crypto";
import http from "node:http";
import https from "node:https";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import timers from "node:timers/promises";
import tls from "node:tls";
import { scope } from "../scope.js";
import { trackNativeRaces } from "./native-races.js";
import type { Replay } from "./replay.js";
import {
  applicationFrame,
  type Caller,
  callingFunctions,
  isSdkFile,
  lineOutsideLibraries,
  stackFrames,
} from "./source-line.js";

const MAX_NOTED_NAMES = 10_000;
/** Enough for three nested callbacks. */
const CALLER_FRAMES = 10;
const NOW = "await ctx.now()";
const STEP = "ctx.step(name, body)";
const TEMPORAL_CLOCKS = ["instant", "plainDateISO", "plainDateTimeISO", "plainTimeISO", "zonedDateTimeISO"];

/** The files and the JavaScript functions that have function code. */
const codePlaces = new Set<string>();
const notedNames = new Set<string>();
/** The first guarded call from each other place. It becomes an error if that place then requests a step. */
const earlierCalls = new WeakMap<Replay, Map<string, string>>();
let isInstalled = false;

/** Wraps the built-in functions for the rest of the process. */
export function installGuards(): void {
  if (isInstalled) return;
  isInstalled = true;
  guard(Date, "Date.", ["now"], NOW);
  guard(performance, "performance.", ["now"], NOW);
  // A build of Node.js may lack Temporal.
  const { Temporal } = globalThis as { Temporal?: { Now: object } };
  if (Temporal) guard(Temporal.Now, "Temporal.Now.", TEMPORAL_CLOCKS, NOW);
  guard(Math, "Math.", ["random"], "ctx.random(name)");
  for (const owner of [crypto, crypto.webcrypto]) guard(owner, "crypto.", ["randomUUID"], "ctx.uuid(name)");
  guard(crypto, "crypto.", ["randomBytes", "randomInt", "randomUUIDv7"], STEP);
  guard(crypto.webcrypto, "crypto.", ["getRandomValues"], STEP);
  for (const owner of [globalThis, timers]) guard(owner, "", ["setTimeout", "setInterval"], "ctx.sleep(name, ms)");
  guard(globalThis, "", ["fetch"], STEP, checkSocket);
  guard(http, "http.", ["get", "request"], STEP, checkSocket);
  guard(https, "https.", ["get", "request"], STEP, checkSocket);
  guard(net, "net.", ["connect", "createConnection"], STEP, checkSocket);
  guard(net.Socket.prototype, "socket.", ["connect"], STEP, checkSocket);
  guard(tls, "tls.", ["connect"], STEP, checkSocket);
  const guardedDate = new Proxy(Date, {
    apply(target) {
      checkCall("Date()", NOW);
      return target();
    },
    construct(target, args, subclass) {
      if (args.length === 0) checkCall("new Date()", NOW);
      return Reflect.construct(target, args, subclass) as object;
    },
  });
  if (Reflect.set(Date.prototype, "constructor", guardedDate)) globalThis.Date = guardedDate;
  trackNativeRaces();
  syncBuiltinESMExports();
}

/** Notes that the application's calling file has function code, and returns that file. */
export function noteCodeFile(): string | undefined {
  const file = isInstalled ? applicationFrame()?.file : undefined;
  if (!file || file.includes("node_modules")) return undefined;
  codePlaces.add(file);
  return file;
}

/** Notes the place that requests a step, once for each name, because stack traces are slow. */
export function noteRequest(replay: Replay, name: string): void {
  if (!isInstalled) return;
  const key = `${replay.definition.name}@${replay.definition.version}.${name}`;
  if (notedNames.has(key) || notedNames.size === MAX_NOTED_NAMES) return;
  notedNames.add(key);
  const file = noteCodeFile();
  const callers = callingFunctions(noteRequest);
  const requesters = file ? directCallers(callers) : [];
  const places = [...requesters, ...callers.filter(({ isEntry }) => isEntry)].map(({ place }) => place);
  for (const place of file ? [...places, file] : places) {
    if (!place.startsWith("node:")) codePlaces.add(place);
    const message = earlierCalls.get(replay)?.get(place);
    if (message) replay.invalid(message);
  }
}

/** The nearest caller and, if that is an inline callback, the functions around it. */
function directCallers(callers: Caller[]): Caller[] {
  return callers.slice(0, callers.findIndex(({ isCallback }) => !isCallback) + 1 || undefined);
}

function guard(owner: object, prefix: string, names: string[], replacement: string, check = checkCall): void {
  for (const name of names) {
    const [original, call] = [Reflect.get(owner, name) as (() => unknown) | undefined, `${prefix}${name}()`];
    const apply = (target: () => unknown, self: unknown, args: unknown[]): unknown => {
      check(call, replacement);
      return Reflect.apply(target, self, args);
    };
    if (original) Reflect.set(owner, name, new Proxy(original, { apply }));
  }
}

function guardedReplay(): Replay | undefined {
  const replay = scope.getStore()?.code?.replay as Replay | undefined;
  return replay?.isInTurn && replay.options.guards !== "off" ? replay : undefined;
}

function checkSocket(call: string, replacement: string): void {
  const replay = guardedReplay();
  if (replay) refuse(replay, describeCall(call, lineOutsideLibraries(), replacement));
}

function checkCall(call: string, replacement: string): void {
  const replay = guardedReplay();
  if (!replay) return;
  // The first frame is the trap of the proxy. A native frame, as in `array.map(Math.random)`, may follow.
  const [, frame] = stackFrames(checkCall, 3);
  if (!frame || isSdkFile(frame.file)) return;
  const callers = directCallers(callingFunctions(checkCall, CALLER_FRAMES));
  const places = callers.map(({ place }) => place);
  if (replay.options.guards !== "default") places.push(frame.file);
  const message = describeCall(call, frame.line, replacement);
  if (callers.some(({ isEntry }) => isEntry) || places.some((place) => codePlaces.has(place))) refuse(replay, message);
  const calls = earlierCalls.get(replay) ?? new Map<string, string>();
  for (const place of places) if (!calls.has(place)) earlierCalls.set(replay, calls.set(place, message));
}

function describeCall(call: string, line: string, replacement: string): string {
  return `the code calls ${call} at ${line}, outside a step; use ${replacement}`;
}

function refuse(replay: Replay, message: string): never {
  replay.invalid(message);
  // The call must not have its effect.
  throw new Error(message);
}
