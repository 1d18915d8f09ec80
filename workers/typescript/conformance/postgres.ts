// The fixture that cluster-tests/postgres/README.md specifies.
import { createInterface } from "node:readline";
import { completionToken, type Context, defer, Failure, Worker } from "orbit-sdk";
import { Database } from "orbit-sdk/postgres";
import { run } from "orbit-sdk/testing";
import pg from "pg";

interface Script {
  run?: string[];
  undo?: string[];
  mode?: string;
  note?: string;
}

const { env } = process;
const version = "1.0.0";
const slots = Number(env.ORBIT_SLOTS);
const pool = new pg.Pool({ connectionString: env.DATABASE_URL, max: slots });
pool.on("error", (error) => console.error(`an idle connection broke: ${error.message}`));
const db = new Database(pool, env.POOLED ? { isolation: "serializable" } : {});

async function apply(script: Script, tx: pg.PoolClient, ctx: Context): Promise<unknown> {
  try {
    for (const statement of script.run ?? []) await tx.query(statement);
  } catch (error) {
    if (script.mode !== "swallow") throw error;
  }
  switch (script.mode) {
    case "refuse":
      throw new Failure("REFUSED", { retryable: false });
    case "defer":
      await completionToken(ctx);
      return defer(ctx);
    case "nan":
      return NaN;
    case "surrogate":
      return "\ud800";
    case "null":
      return undefined;
    default:
      return script;
  }
}

async function revert(script: Script, tx: pg.PoolClient): Promise<string> {
  for (const statement of script.undo ?? []) await tx.query(statement);
  return `undid ${script.note ?? ""}`;
}

async function plain(script: Script, ctx: Context): Promise<unknown> {
  const tx = await pool.connect();
  try {
    await tx.query("BEGIN");
    const output = await apply(script, tx, ctx);
    await tx.query("COMMIT");
    return output;
  } finally {
    tx.release();
  }
}

const handlers = { apply: db.transaction(apply), revert: db.compensation(revert), plain };

if (env.ORBIT_ADDRESSES) {
  const worker = new Worker(env.ORBIT_ADDRESSES, { id: env.ORBIT_WORKER_ID, slots });
  for (const [name, handler] of Object.entries(handlers)) worker.task(name, { version }, handler);
  await worker.run();
} else {
  for await (const line of createInterface({ input: process.stdin })) {
    const { task, key, input } = JSON.parse(line) as { task: keyof typeof handlers; key: string; input: unknown };
    const outcome = await run({ name: task, version, handler: handlers[task] }, input, { idempotencyKey: key }).then(
      (output) => ({ output }),
      ({ code, message, retryable, unknown }: Failure) => ({ code, message, retryable, unknown }),
    );
    console.log(JSON.stringify(outcome));
  }
}
await pool.end();
