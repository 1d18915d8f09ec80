// Filters and results of the requests that list or count.
import { inspect, types } from "node:util";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { attempt } from "./errors.js";
import type * as pb from "./gen/orbit/api/v1/orbit_pb.js";
import { decode } from "./json.js";

type AttributeValue = string | number | bigint | boolean | Date;

/** Selects the executions that match every field. */
export interface Filter {
  /** One status, or any of several. Case-insensitive. */
  status?: string | readonly string[];
  /** One workflow, or any of several. */
  workflow?: string | readonly string[];
  version?: string;
  /** Id of the schedule that started the execution. */
  schedule?: string;
  /** Created at or after this time. */
  since?: Date;
  /** Created before this time. */
  until?: Date;
  /** If true, only executions with suspended units. */
  attention?: boolean;
  /** A list matches any of its values. A key such as `amount.gt` compares, and `*` stands for any attribute. */
  attributes?: Record<string, AttributeValue | readonly AttributeValue[]>;
  /** A kind of problem, such as `no_worker`, or `stuck` for any that blocks an unfinished execution. */
  problem?: string;
  /** Failed with this code, or has a suspended or retrying step with it. */
  errorCode?: string;
  /** Id of the parent execution. */
  parent?: string;
  idPrefix?: string;
  /** Is at this step, as `orbit steps` names it. */
  step?: string;
  /** Ended at or after this time. */
  finishedSince?: Date;
  /** Ended before this time. */
  finishedUntil?: Date;
}

export interface RunSummary {
  run: number;
  status: string;
  createdAt: Date;
  finishedAt?: Date;
}

/** An execution in a list. `run` and `status` are those of its latest run. */
export interface ExecutionSummary extends RunSummary {
  id: string;
  workflow: string;
  version: string;
  /** Number of suspended units. */
  attention: number;
  updatedAt: Date;
  attributes: Record<string, unknown>;
  error?: { code: string; message: string };
}

export interface Page {
  executions: ExecutionSummary[];
  /** Absent on the last page. A short or empty page does not mark the end. */
  nextCursor?: string;
}

export interface Count {
  count: number;
  /** The node stopped counting early. */
  atLeast: boolean;
}

type FilterFields = Omit<MessageInitShape<typeof pb.ExecutionFilterSchema>, "$typeName">;

/** The protobuf filter, and the statuses if there are several. */
export function encodeFilter(filter: Filter): { fields: FilterFields; statuses: string[] } {
  const { status, workflow, version, schedule, since, until, attention, attributes = {}, ...more } = filter;
  const { problem, errorCode, parent, idPrefix, step, finishedSince, finishedUntil, ...rest } = more;
  refuseUnknown(rest);
  const statuses = oneOrSeveral("status", status).map((name) => name.toUpperCase());
  const workflows = oneOrSeveral("workflow", workflow);
  if (typeof attributes !== "object" || Symbol.iterator in attributes) {
    throw new TypeError(`attributes must be an object, such as { plan: "gold" }, but is ${inspect(attributes)}`);
  }
  const texts = Object.entries(attributes).map(([name, value]) => condition(name, value));
  // An older node refuses these keys, whereas it would ignore a new field.
  if (workflows.length > 1) {
    if (workflows.some((name) => !name || name.includes(","))) {
      throw new TypeError(`a workflow name cannot be empty or have a comma: ${inspect(workflows)}`);
    }
    texts.push(["$workflows", workflows.join()]);
  }
  for (const [name, value] of Object.entries({ step, finished_since: finishedSince, finished_until: finishedUntil })) {
    if (value !== undefined) texts.push([`$${name}`, filterText(`the filter ${name}`, value)]);
  }
  const fields = {
    status: statuses.length === 1 ? statuses.pop() : undefined,
    workflow: workflows.length === 1 ? workflows[0] : undefined,
    version: version && filterText("the filter version", version),
    schedule: schedule && filterText("the filter schedule", schedule),
    problem: problem && filterText("the filter problem", problem),
    errorCode: errorCode && filterText("the filter errorCode", errorCode),
    parent: parent && filterText("the filter parent", parent),
    idPrefix: idPrefix && filterText("the filter idPrefix", idPrefix),
    sinceMs: since && BigInt(since.getTime()),
    untilMs: until && BigInt(until.getTime()),
    attention,
    attributes: Object.fromEntries(texts),
  };
  return { fields, statuses };
}

export function refuseUnknown(rest: object): void {
  const [unknown] = Object.keys(rest);
  if (unknown) throw new TypeError(`unknown filter "${unknown}"`);
}

/** Refuses an empty list, which a node would take for no filter. */
export function oneOrSeveral(name: string, value: string | readonly string[] | undefined): string[] {
  const values = [value ?? []].flat().map((item) => filterText(`the filter ${name}`, item));
  if (value && values.length === 0) throw new TypeError(`${name} is empty; omit it to match every ${name}`);
  return values;
}

/** An entry of the filter's `attributes`. A list of one value is sent as that value, which older nodes accept. */
function condition(name: string, value: unknown): [string, string] {
  const text = (item: unknown): string => filterText(`the attribute "${name}"`, item);
  if (!Array.isArray(value) || (value.length === 1 && !name.endsWith(".in"))) return [name, text(value)];
  if (value.length === 0)
    throw new TypeError(`the attribute "${name}" has an empty list; omit it to match every value`);
  return [`${name.replace(/\.in$/, "")}.in`, JSON.stringify(value.map(text))];
}

/** Refuses a value whose text would match nothing, such as "a,b", "[object Object]" or "undefined". */
function filterText(subject: string, value: unknown): string {
  const text = attempt(() => scalarText(value));
  if (text === undefined) throw new TypeError(`${subject} takes one value, such as a string, but is ${inspect(value)}`);
  return text;
}

function scalarText(value: unknown): string | undefined {
  if (typeof value === "string" || typeof value === "boolean" || typeof value === "bigint") return String(value);
  if (typeof value === "number") return Number.isFinite(value) ? String(value) : undefined;
  if (types.isDate(value)) return value.toISOString();
  if (Array.isArray(value)) return value.length === 1 ? scalarText(value[0]) : undefined;
  if (typeof value !== "object" || value === null) return undefined;
  // A decimal or an id has a text of its own.
  const text = (value as { toString(): string }).toString();
  return text.startsWith("[object ") ? undefined : text;
}

export function runSummary(summary: pb.RunSummary | pb.ExecutionSummary): RunSummary {
  const { run, status, createdAtMs, finishedAtMs } = summary;
  const finishedAt = finishedAtMs === undefined ? undefined : new Date(Number(finishedAtMs));
  return { run, status, createdAt: new Date(Number(createdAtMs)), finishedAt };
}

export function executionSummary(summary: pb.ExecutionSummary): ExecutionSummary {
  const { executionId, workflow, version, error } = summary;
  return {
    id: executionId,
    workflow,
    version,
    ...runSummary(summary),
    attention: Number(summary.attention),
    updatedAt: new Date(Number(summary.updatedAtMs)),
    attributes: (decode(summary.attributes) ?? {}) as Record<string, unknown>,
    error: error && { code: error.code, message: error.message },
  };
}
