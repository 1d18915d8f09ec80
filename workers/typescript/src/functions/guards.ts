// Reports a clock, random number, timer or socket that a function's code uses outside a step.
//
// Only a direct call from a file with function code counts: one that defines a function or requests a step.
// Loggers and other libraries may therefore read the clock.
import crypto from "node:crypto";
import http from "node:http";
import https from "node:https";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import timers from "node:timers/promises";
import tls from "node:tls";
import { scope } from "../scope.js";
import type { Replay } from "./replay.js";
import { applicationFrame, stackFrames } from "./source-line.js";

const MAX_NOTED_NAMES = 10_000;
const NOW = "await ctx.now()";
const STEP = "ctx.step(name, body)";

const codeFiles = new Set<string>();
const notedNames = new Set<string>();
/** The first guarded call from each other file. It becomes an error if that file then requests a step. */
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
  globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
    apply(target) {
      checkCall("Date()", NOW);
      return target();
    },
    construct(target, args, subclass) {
      if (args.length === 0) checkCall("new Date()", NOW);
      return Reflect.construct(target, args, subclass) as object;
    },
  });
  syncBuiltinESMExports();
}

/** Notes that the application's calling file has function code, and returns that file. */
export function noteCodeFile(): string | undefined {
  const file = isInstalled ? applicationFrame()?.file : undefined;
  if (!file || file.includes("node_modules")) return undefined;
  codeFiles.add(file);
  return file;
}

/** Notes the file that requests a step, once for each name, because stack traces are slow. */
export function noteRequest(replay: Replay, name: string): void {
  if (!isInstalled) return;
  const key = `${replay.definition.name}@${replay.definition.version}.${name}`;
  if (notedNames.has(key) || notedNames.size === MAX_NOTED_NAMES) return;
  notedNames.add(key);
  const file = noteCodeFile();
  const message = file && earlierCalls.get(replay)?.get(file);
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
  if (!replay?.isInTurn) return;
  // The first frame is the trap of the proxy. A native frame, as in `array.map(Math.random)`, may follow.
  const [, caller] = stackFrames(checkCall, 3);
  if (!caller) return;
  const message = `the code calls ${call} at ${caller.line}, outside a step; use ${replacement}`;
  if (codeFiles.has(caller.file)) {
    replay.invalid(message);
    // The call must not have its effect.
    throw new Error(message);
  }
  const calls = earlierCalls.get(replay) ?? new Map<string, string>();
  if (!calls.has(caller.file)) earlierCalls.set(replay, calls.set(caller.file, message));
}
