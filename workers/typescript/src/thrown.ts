// Reads whatever a handler throws. Only names, messages and stacks are reported: other fields can hold credentials.
import { attempt, Failure, isError, messageOf, retryAfterMsOf, typeOf } from "./errors.js";

const MAX_CAUSES = 8;
const CAUSE_CHARS = 1_000;
/** Leaves room for a cause within the limit of an error message. */
const WRAPPER_CHARS = 2_000;
const STACK_BYTES = 8 << 10;
/** Bounds the search through cycles and generated causes. */
const MAX_ERRORS = 10_000;

export type FailureFields = Pick<Failure, "code" | "message" | "retryable" | "unknown" | "details"> & {
  retryAfterMs?: number;
};

/** The failure that `error` is or wraps, in a chain of causes or an AggregateError. Never throws. */
export function declaredFailure(error: unknown): FailureFields | undefined {
  return attempt(() => {
    const leaves = [...walk(error, (next) => !(next instanceof Failure))].filter(
      (next) => next instanceof Failure || children(next).length === 0,
    );
    const failures = leaves.filter((leaf): leaf is Failure => leaf instanceof Failure && typeof leaf.code === "string");
    const chosen = failures.find((failure) => !failure.retryable) ?? failures[0];
    if (!chosen) return undefined;
    // Another member of the group may have had its side effect.
    const unknown = failures.length < leaves.length || failures.some((failure) => failure.unknown);
    const details = attempt(() => chosen.details);
    const retryAfterMs = Math.max(...failures.map(retryAfterMsOf)) || undefined;
    return {
      code: chosen.code,
      message: messageOf(chosen),
      retryable: Boolean(chosen.retryable),
      unknown,
      details,
      retryAfterMs,
    };
  });
}

/** `TYPE: MESSAGE` for the error and its causes. Never throws. */
export function describe(error: unknown): string {
  const causes = causesOf(error).map((cause) => summary(cause).slice(0, CAUSE_CHARS));
  return [summary(error).slice(0, causes.length > 0 ? WRAPPER_CHARS : undefined), ...causes].join("; caused by ");
}

/** The bounded stack traces of the error and its causes, if it has one. Never throws. */
export function stackOf(error: unknown): string | undefined {
  const traces = [error, ...causesOf(error)].flatMap((next) => {
    const stack = attempt(() => isError(next) && next.stack);
    if (typeof stack !== "string") return [];
    // A long message must not displace the frames.
    const frames = stack.replace(messageOf(next), "").match(/^ {4}at .*/gm) ?? [];
    return [[summary(next).slice(0, CAUSE_CHARS), ...frames].join("\n")];
  });
  if (traces.length === 0) return undefined;
  const text = traces.join("\nCaused by: ");
  return text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(STACK_BYTES)).read);
}

function summary(error: unknown): string {
  const [type, message] = [typeOf(error), messageOf(error)];
  return message && message !== type ? `${type}: ${message}` : type;
}

function causesOf(error: unknown): unknown[] {
  const errors = [];
  for (const next of walk(error, () => true)) if (errors.push(next) > MAX_CAUSES) break;
  return errors.slice(1);
}

/** Yields each error once, depth first, starting with `root`. */
function* walk(root: unknown, descend: (error: unknown) => boolean): Generator<unknown> {
  const seen = new Set<unknown>();
  const pending = [root];
  while (pending.length > 0 && seen.size < MAX_ERRORS) {
    const error = pending.pop();
    if (seen.has(error)) continue;
    seen.add(error);
    yield error;
    if (descend(error)) pending.push(...children(error).reverse());
  }
}

function children(error: unknown): unknown[] {
  if (!isError(error)) return [];
  const members = attempt(() => {
    const isGroup = error instanceof AggregateError || error.name === "AggregateError";
    return isGroup ? ((error as AggregateError).errors.slice(0, MAX_ERRORS) as unknown[]) : [];
  });
  const cause = attempt(() => error.cause);
  return [...(Array.isArray(members) ? members : []), ...(cause === undefined || cause === null ? [] : [cause])];
}
