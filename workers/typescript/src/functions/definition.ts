// Functions, and references to the tasks, workflows and signals that they use.
import type { Schema } from "../schema.js";
import type { TaskDefinition } from "../task.js";
import type { Duration, FunctionContext } from "./context.js";
import { ACTIVATION_SUFFIX } from "./protocol.js";

export interface Contract<I, O> {
  readonly version: string;
  readonly input?: Schema<I>;
  readonly output?: Schema<O>;
}

/** The declaration of a searchable attribute, as in a document. */
export interface Attribute {
  readonly type: "string" | "integer" | "number" | "boolean" | "time";
  /** An expression such as `input.customer`, evaluated at the start. A mutable attribute needs none. */
  readonly value?: string;
  /** Lets `ctx.setAttributes` change it. */
  readonly mutable?: boolean;
}

export interface FunctionOptions<I, O> extends Contract<I, O> {
  /** Every task, child and signal that the code reaches, including compensations. */
  readonly uses?: readonly Dependency[];
  /** Names of removed steps that open runs may have recorded. */
  readonly retired?: readonly string[];
  /** Older versions whose runs this code also takes. */
  readonly alsoServes?: readonly string[];
  /** A start that is repeated with the same id and input gets the same idempotency keys. */
  readonly stableKeys?: boolean;
  /** A finished run is kept past its retention until its open items are closed. */
  readonly retainOpenItems?: boolean;
  /** Searchable attributes, by name. */
  readonly attributes?: Readonly<Record<string, Attribute>>;
  /** Error codes that are business outcomes. They fail the execution, but are counted apart. */
  readonly expectedFailures?: readonly string[];
}

export interface FunctionDefinition<I = unknown, O = unknown> extends FunctionOptions<I, O> {
  readonly kind: "function";
  readonly name: string;
  handler(input: I, ctx: FunctionContext<I>): O | Promise<O>;
}

/** A task or workflow that is implemented elsewhere. */
export interface TargetRef<I = unknown, O = unknown> extends Contract<I, O> {
  readonly kind: "task" | "workflow";
  readonly name: string;
}

export interface SignalRef<T = unknown, R = unknown> {
  readonly kind: "signal";
  readonly name: string;
  readonly payload?: Schema<T>;
  /** The sender validates the reply with it. */
  readonly reply?: Schema<R>;
  /** The function awaits it by correlation key. */
  readonly keyed?: boolean;
}

export type Target<I = unknown, O = unknown> = TaskDefinition<I, O> | FunctionDefinition<I, O> | TargetRef<I, O>;
export type Dependency = Target | SignalRef | { readonly kind: "send"; readonly name: string };

type Scalar = string | number | boolean | null;

export interface HttpRequest {
  method: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS";
  url: string;
  query?: Record<string, Scalar | Scalar[]>;
  headers?: Record<string, Scalar | { secret: string }>;
  body?: unknown;
  timeout?: Duration;
  /** Further statuses that count as a success. */
  accept?: number[];
}

export interface HttpResponse {
  status: number;
  headers: Record<string, string>;
  body: unknown;
  encoding?: "base64";
  json_error?: string;
}

/** Refers to a task of any worker, in any language. */
export function taskRef<I = unknown, O = unknown>(name: string, contract: Contract<I, O>): TargetRef<I, O> {
  return { ...contract, kind: "task", name };
}

/** Refers to a deployed workflow, to be called as a child. */
export function workflowRef<I = unknown, O = unknown>(name: string, contract: Contract<I, O>): TargetRef<I, O> {
  return { ...contract, kind: "workflow", name };
}

/** Declares a signal. In `uses`, it lets the function wait for that signal. */
export function signalRef<T = unknown, R = unknown>(
  name: string,
  options?: { payload?: Schema<T>; reply?: Schema<R>; keyed?: boolean },
): SignalRef<T, R> {
  return { ...options, kind: "signal", name };
}

/** In `uses`, lets the function send this signal to other executions. */
export function sends({ name }: SignalRef): Dependency {
  return { kind: "send", name };
}

/** The built-in task with which a node sends an HTTP request. */
export const httpTask = taskRef<HttpRequest, HttpResponse>("orbit.http.request", { version: "1.0.0" });

/** @internal The task contracts under which a worker announces a function. */
export function contractsOf(definition: FunctionDefinition): { taskName: string; contractVersion: string }[] {
  const versions = new Set([definition.version, ...(definition.alsoServes ?? [])]);
  return [...versions].map((contractVersion) => ({ taskName: definition.name + ACTIVATION_SUFFIX, contractVersion }));
}
