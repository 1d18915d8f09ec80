// Reports a clock, random number, timer or socket that a function's code uses outside a step.
//
// Only a direct call from function code counts, so that loggers and other libraries may read the clock. By default, a
// worker takes that to be the JavaScript functions that request a step, which is safe in a bundle. Strict guards take
// the whole files that define a function or request a step.
import crypto from "node:crypto";
import http from "node:http";
import https from "node:https";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import timers from "node:timers/promises";
import tls from "node:tls";
import { scope } from "../scope.js";
import type { Replay } from "./replay.js";
import { applicationFrame, callingFunctions, stackFrames } from "./source-line.js";

const MAX_NOTED_NAMES = 10_000;
const NOW = "await ctx.now()";
const STEP = "ctx.step(name, body)";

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
  guard(Math, "Math.", ["random"], "ctx.random(name)");
  for (const owner of [crypto, crypto.webcrypto]) guard(owner, "crypto.", ["randomUUID"], "ctx.uuid(name)");
  guard(crypto, "crypto.", ["randomBytes", "randomInt"], STEP);
  guard(crypto.webcrypto, "crypto.", ["getRandomValues"], STEP);
  for (const owner of [globalThis, timers]) guard(owner, "", ["setTimeout", "setInterval"], "ctx.sleep(name, ms)");
  guard(globalThis, "", ["fetch"], STEP);
  guard(http, "http.", ["get", "request"], STEP);
  guard(https, "https.", ["get", "request"], STEP);
  guard(net, "net.", ["connect", "createConnection"], STEP);
  guard(tls, "tls.", ["connect"], STEP);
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
  if (!file) return;
  const [caller = file] = callingFunctions(noteRequest);
  if (!caller.startsWith("node:")) codePlaces.add(caller);
  const message = earlierCalls.get(replay)?.get(replay.options.guards === "default" ? caller : file);
  if (message) replay.invalid(message);
}

function guard(owner: object, prefix: string, names: string[], replacement: string): void {
  for (const name of names) {
    const [original, call] = [Reflect.get(owner, name) as (() => unknown) | undefined, `${prefix}${name}()`];
    const apply = (target: () => unknown, self: unknown, args: unknown[]): unknown => {
      checkCall(call, replacement);
      return Reflect.apply(target, self, args);
    };
    if (original) Reflect.set(owner, name, new Proxy(original, { apply }));
  }
}

function checkCall(call: string, replacement: string): void {
  const replay = scope.getStore()?.code?.replay as Replay | undefined;
  if (!replay?.isInTurn || replay.options.guards === "off") return;
  // The first frame is the trap of the proxy. A native frame, as in `array.map(Math.random)`, may follow.
  const [, caller] = stackFrames(checkCall, 3);
  const place = replay.options.guards === "default" ? callingFunctions(checkCall, 3)[0] : caller?.file;
  if (!caller || !place) return;
  const message = `the code calls ${call} at ${caller.line}, outside a step; use ${replacement}`;
  if (codePlaces.has(place)) {
    replay.invalid(message);
    // The call must not have its effect.
    throw new Error(message);
  }
  const calls = earlierCalls.get(replay) ?? new Map<string, string>();
  if (!calls.has(place)) earlierCalls.set(replay, calls.set(place, message));
}
