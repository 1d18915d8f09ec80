// Tasks and inline steps whose writes to PostgreSQL commit once. The protocol is in the functions of orbit.sql.
// An attempt is: BEGIN, orbit.begin_…, the body, orbit.finish, COMMIT.
import { setTimeout as sleep } from "node:timers/promises";
import type { Pool, PoolClient } from "pg";
import { BlobError } from "./blobs/transfer.js";
import { deferrals } from "./deferral.js";
import { Failure, isError, messageOf } from "./errors.js";
import { parse, stringify, textOf } from "./json.js";
import { type Context, sources } from "./task.js";

const MAX_REPEATS = 10;
const MAX_CAUSES = 32;
const BEGIN_STEP = "SELECT claimed, stored FROM orbit.begin_step($1, $2, $3, $4, $5)";
const BEGIN_COMPENSATION = "SELECT claimed, stored FROM orbit.begin_compensation($1, $2, $3)";
const FINISH = "SELECT orbit.finish($1, $2)";
const BEGIN = {
  "read committed": "BEGIN ISOLATION LEVEL READ COMMITTED",
  "repeatable read": "BEGIN ISOLATION LEVEL REPEATABLE READ",
  serializable: "BEGIN ISOLATION LEVEL SERIALIZABLE",
};
// SQLSTATEs.
const CONFLICTS = ["40001", "40P01"];
const ABORTED = "25P02";
const REFUSED = "OR001";
const REFUSED_UNKNOWN = "OR002";

/**
 * Must leave its transaction open and its input unchanged, and await all its queries.
 * It runs again after a serialization failure or a deadlock, up to ten times per attempt.
 */
export type Body<I, O> = (input: I, tx: PoolClient, ctx: Context) => O | Promise<O>;

export interface DatabaseOptions {
  /** Defaults to the connection's level. */
  isolation?: keyof typeof BEGIN;
}

interface Work<O> {
  /** The statement that claims the key, and its parameters. */
  claim: [string, unknown[]];
  run: (stored: string, tx: PoolClient) => O | Promise<O>;
}

/** Wraps task handlers in transactions of a `pg` pool. */
export class Database {
  readonly #pool: Pool;
  readonly #begin: string;

  constructor(pool: Pool, { isolation }: DatabaseOptions = {}) {
    if (typeof pool?.totalCount !== "number") throw new TypeError("Database takes a Pool of the package pg");
    if (isolation !== undefined && !Object.hasOwn(BEGIN, isolation)) {
      throw new TypeError(`isolation must be one of: ${Object.keys(BEGIN).join(", ")}`);
    }
    this.#pool = pool;
    this.#begin = isolation ? BEGIN[isolation] : "BEGIN";
  }

  /** A handler whose writes through `tx` commit once per idempotency key. A repeat returns the stored output. */
  transaction<I, O>(body: Body<I, O>): (input: I, ctx: Context) => Promise<O> {
    return async (input, ctx) => {
      const values = [ctx.idempotencyKey, ctx.task, ctx.executionId, ctx.stepId, inputText(input, ctx)];
      return this.#attempt(ctx, { claim: [BEGIN_STEP, values], run: (_, tx) => body(input, tx, ctx) });
    };
  }

  /**
   * A handler that undoes a `transaction` once. Its input needs the step's `idempotency_key` and `unknown`.
   * The body receives the step's stored output. If the step has not committed, it is blocked, and the result is null.
   */
  compensation<S, O>(body: Body<S, O>): (input: unknown, ctx: Context) => Promise<O | null> {
    return async (input, ctx) =>
      this.#attempt(ctx, {
        claim: [BEGIN_COMPENSATION, [ctx.executionId, ctx.stepId, inputText(input, ctx)]],
        run: async (stored, tx) => body((await load(stored, ctx)) as S, tx, ctx),
      });
  }

  async #attempt<O>(ctx: Context, work: Work<O>): Promise<O> {
    for (let repeats = 0; ; repeats++) {
      try {
        return await this.#transact(ctx, work);
      } catch (error) {
        if (repeats === MAX_REPEATS || !CONFLICTS.includes(serverError(error)?.code ?? "")) throw explained(error);
      }
      await sleep(Math.random() * 2 ** (repeats + 1), undefined, { signal: ctx.signal });
    }
  }

  async #transact<O>(ctx: Context, { claim, run }: Work<O>): Promise<O> {
    const tx = await this.#pool.connect();
    let broken: Error | undefined;
    // Without a listener, a connection that Postgres closes between two queries ends the process.
    const onError = (error: Error): void => void (broken ??= error);
    tx.on("error", onError);
    try {
      await tx.query(this.#begin);
      const { rows } = await tx.query<{ claimed: string | null; stored: string }>(...claim);
      const { claimed, stored } = rows[0]!;
      const output = claimed === null ? ((await load(stored, ctx)) as O) : await run(stored, tx);
      if (claimed !== null) await tx.query(FINISH, [claimed, await encode(output, ctx)]);
      await commit(tx);
      return output;
    } catch (error) {
      // After an idle timeout, the next query only says that the client is unusable.
      const reason = error instanceof Failure ? error : (broken ?? error);
      await tx.query("ROLLBACK").catch(onError);
      throw reason;
    } finally {
      tx.release(broken);
      tx.off("error", onError);
    }
  }
}

async function commit(tx: PoolClient): Promise<void> {
  const { command } = await tx.query("COMMIT").catch((cause: unknown) => {
    const state = serverError(cause)?.code;
    if (state && !/^(08|57)/.test(state)) throw cause;
    const message = `the connection broke during COMMIT: ${messageOf(cause)}`;
    throw new Failure("COMMIT_UNKNOWN", { message, unknown: true, cause });
  });
  // A query that the body did not await can fail after orbit.finish. COMMIT then rolls back without an error.
  if (command !== "COMMIT") throw aborted();
}

/** A context that a test has built has no payload. */
function inputText(input: unknown, ctx: Context): string {
  const source = sources.get(ctx);
  return source ? textOf(source.payload) : stringify(input);
}

async function load(stored: string, ctx: Context): Promise<unknown> {
  const blobs = sources.get(ctx)?.blobs;
  return blobs ? await blobs.load(parse(stored), "output", ctx.signal) : parse(stored);
}

async function encode(output: unknown, ctx: Context): Promise<string> {
  const invalid = (message: string): Failure =>
    new Failure("INVALID_OUTPUT", { message: `${message}; rolled back`, retryable: false, unknown: true });
  if (deferrals.get(ctx)?.requested) {
    throw invalid("a transaction cannot defer its task, because a repeat would complete it");
  }
  const blobs = sources.get(ctx)?.blobs;
  try {
    return blobs ? textOf(await blobs.encode(output, ctx.signal)) : stringify(output);
  } catch (error) {
    throw error instanceof BlobError ? error : invalid(`the output is not JSON: ${messageOf(error)}`);
  }
}

/** The error of Postgres that `error` is or wraps. Errors of Node.js have a `code` too, but no `severity`. */
function serverError(error: unknown): { code: string; message: string } | undefined {
  for (let depth = 0; isError(error) && depth < MAX_CAUSES; depth++) {
    if ("severity" in error && "code" in error) return { code: String(error.code), message: error.message };
    error = error.cause;
  }
  return undefined;
}

function explained(cause: unknown): unknown {
  if (cause instanceof BlobError) {
    const { errorCode, errorMessage: message, retryable } = cause.report;
    return new Failure(errorCode, { message, retryable, unknown: true, cause });
  }
  const error = serverError(cause);
  if (error?.code === ABORTED) return aborted();
  if (error?.code !== REFUSED && error?.code !== REFUSED_UNKNOWN) return cause;
  const [, code, message] = /orbit: (\w+): (.*)/.exec(error.message) ?? [];
  return code ? new Failure(code, { message, retryable: false, unknown: error.code === REFUSED_UNKNOWN }) : cause;
}

function aborted(): Failure {
  const message = "the body went on after an SQL error; let the error propagate, or use a savepoint";
  return new Failure("TRANSACTION_ABORTED", { message, unknown: true });
}
