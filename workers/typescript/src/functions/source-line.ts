// Finds the line of the application's code that requests a step.
import { findSourceMap } from "node:module";
import { basename, dirname, join, sep } from "node:path";
import { isBundled } from "../sdk-location.js";

const MAX_CACHED_NAMES = 1_000;
const MAX_NAME_CHARS = 120;
const NEAR_FRAMES = 8;
const FRAMES = 16;
const DEEP_FRAMES = 32;
const MAX_FRAMES = 256;
/** Node.js, `then` and its caller. */
const HOOK_FRAMES = 3;
const LIBRARY = /^node:|node_modules/;
const FRAME = /^\s*at (?:async )?(?:[^/\\\n]*? \()?(.+):(\d+):\d+\)?$/gm;
/** In a bundle without a source map, this is the bundle. All its frames then count as those of the SDK. */
const OWN_FILE = isBundled ? (ownFrame()?.file ?? "") : __filename;
const SDK = basename(OWN_FILE) === "source-line.js" ? dirname(dirname(OWN_FILE)) + sep : OWN_FILE;
const ENTERING_FILES = ["replay.js", "operations.js", "retries.js", "race.js", "beneficiaries.js"].map((name) =>
  join(dirname(OWN_FILE), name),
);
const caches = new WeakMap<object, Map<string, string>>();

interface Frame {
  file: string;
  /** Such as `order.js:12`. */
  line: string;
  number: number;
}

export interface Caller {
  /** The position at which the JavaScript function begins. */
  place: string;
  name: string;
  /** The SDK has called it as the code of a function or block. */
  isEntry: boolean;
  /** It is anonymous, and a built-in function such as `map` has called it. */
  isCallback: boolean;
}

/** The callers of a running function, nearest first. It parses the text, to which Node.js applies source maps. */
export function stackFrames(callee: (...args: never[]) => unknown, count: number): Frame[] {
  const [limit, trace] = [Error.stackTraceLimit, { stack: "" }];
  Reflect.set(Error, "stackTraceLimit", count);
  Error.captureStackTrace(trace, callee);
  Reflect.set(Error, "stackTraceLimit", limit);
  return [...String(trace.stack).matchAll(FRAME)].map(([, file = "", number]) => {
    return { file, line: `${[...basename(file)].slice(-MAX_NAME_CHARS).join("")}:${number}`, number: Number(number) };
  });
}

function ownFrame(): Frame | undefined {
  return stackFrames(stackFrames, 1)[0];
}

/** Node.js applies a source map only to the text of a stack. */
function fileOf(site: NodeJS.CallSite | undefined): string {
  const file = site?.getFileName() ?? "";
  const map = isBundled && file ? findSourceMap(file) : undefined;
  const entry = map?.findEntry(site!.getLineNumber()! - 1, site!.getColumnNumber()! - 1);
  return entry && "originalSource" in entry ? entry.originalSource : file;
}

export function isSdkFile(file: string): boolean {
  return file.includes(SDK);
}

/** The nearest caller outside the SDK and Node.js. */
export function applicationFrame(): Frame | undefined {
  return stackFrames(applicationFrame, FRAMES).find(({ file }) => !isSdkFile(file) && !file.startsWith("node:"));
}

/** The nearest line of the application, even below a library. */
export function lineOutsideLibraries(): string {
  return applicationFrames()[0]?.line ?? sourceLine();
}

/** The callers outside the SDK and other libraries, nearest first. */
export function applicationFrames(): Frame[] {
  return stackFrames(applicationFrames, DEEP_FRAMES).filter(({ file }) => !isSdkFile(file) && !LIBRARY.test(file));
}

/** The calling JavaScript functions, nearest first, without those of the SDK. */
export function callingFunctions(callee: (...args: never[]) => unknown, count = DEEP_FRAMES): Caller[] {
  const sites = callSites(callee, count);
  return sites.flatMap((site, index) => {
    const [file, next] = [fileOf(site), sites[index + 1]];
    if (!file || isSdkFile(file)) return [];
    return {
      place: `${file}:${site.getEnclosingLineNumber()}:${site.getEnclosingColumnNumber()}`,
      name: site.getFunctionName()?.split(".").at(-1) ?? "",
      isEntry: !LIBRARY.test(file) && ENTERING_FILES.some((it) => fileOf(next).endsWith(it)),
      isCallback: !LIBRARY.test(file) && !site.getFunctionName() && !!next && !next.getFileName() && !next.isAsync(),
    };
  });
}

/** The application's functions between the running block and the SDK, nearest first. */
export function callingHelpers(): Caller[] {
  const callers = callingFunctions(callingHelpers).filter(({ place }) => !place.startsWith("node:"));
  const entry = callers.findIndex(({ isEntry }) => isEntry);
  return entry < 0 ? callers : callers.slice(0, entry);
}

/**
 * The `await` or `then` for which V8 has called this promise hook: the beginning of its function, and its offset in
 * the file, as `FILE:LINE:COLUMN:OFFSET`. It is empty if there is none.
 */
export function placeOfHook(hook: CallableFunction): string {
  const site = callSites(hook, HOOK_FRAMES).find((it) => !(it.getFileName() ?? "node:").startsWith("node:"));
  return site && !site.isAsync() ? `${beginningOf(site)}:${site.getPosition()}` : "";
}

/** The beginning of the async function for whose promise V8 has called this hook. A built-in function has none. */
export function functionOfHook(hook: CallableFunction): string | undefined {
  const site = callSites(hook, HOOK_FRAMES).find((it) => !it.getFileName()?.startsWith("node:"));
  return site?.getFileName() && !site.isAsync() ? beginningOf(site) : undefined;
}

/** False if the stack has fewer than `count` calls of the function that begins at this position. */
export function mayBeRunning(place: string, count: number): boolean {
  // The function is usually near, and a short trace is cheaper.
  for (const limit of [NEAR_FRAMES, MAX_FRAMES]) {
    const sites = callSites(mayBeRunning, limit).filter((site) => !site.isAsync());
    if (sites.filter((site) => beginningOf(site) === place).length >= count) return true;
    if (sites.length < limit) return false;
  }
  return true;
}

function beginningOf(site: NodeJS.CallSite): string {
  return `${site.getFileName()}:${site.getEnclosingLineNumber()}:${site.getEnclosingColumnNumber()}`;
}

/** True if the function is on the stack, and something has called it directly. */
export function isCalledBy(caller: CallableFunction | NewableFunction): boolean {
  return callSites(caller, 1).some((site) => !site.isAsync());
}

function callSites(callee: CallableFunction | NewableFunction, count: number): NodeJS.CallSite[] {
  const [limit, prepare] = [Error.stackTraceLimit, Reflect.get(Error, "prepareStackTrace")];
  const trace: { stack?: NodeJS.CallSite[] } = {};
  Reflect.set(Error, "stackTraceLimit", count);
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: NodeJS.CallSite[]) => sites);
  Error.captureStackTrace(trace, callee);
  const sites = Array.isArray(trace.stack) ? trace.stack : [];
  Reflect.set(Error, "prepareStackTrace", prepare);
  Reflect.set(Error, "stackTraceLimit", limit);
  return sites;
}

export function sourceLine(): string {
  return applicationFrame()?.line ?? "an unknown line";
}

/** The line at which a function first used this name. Stack traces are too slow to take one for every step. */
export function cachedSourceLine(definition: object, name: string): string {
  let cache = caches.get(definition);
  if (!cache) caches.set(definition, (cache = new Map<string, string>()));
  let line = cache.get(name);
  if (line === undefined) {
    line = sourceLine();
    if (cache.size < MAX_CACHED_NAMES) cache.set(name, line);
  }
  return line;
}
