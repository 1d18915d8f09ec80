// The TypeScript side of cluster-tests/postgres/test_functions.py. Its arguments: node, database, folder for blobs.
import { Blobs, Client, Failure, FolderStore, Worker } from "orbit-sdk";
import { Database } from "orbit-sdk/postgres";
import pg from "pg";

interface Payment {
  cents: number;
}

const [address, connectionString, folder] = process.argv.slice(2) as [string, string, string];
const version = "1.0.0";
const db = new Database(new pg.Pool({ connectionString }));
const worker = new Worker(address, { blobs: new Blobs(new FolderStore(folder)) });

const debit = db.transaction(async ({ cents }: Payment, tx): Promise<Payment> => {
  await tx.query("SELECT move('debit', 1, $1)", [-cents]);
  await tx.query("SET LOCAL synchronous_commit = on");
  return Object.assign({ cents }, { scan: Buffer.from([255, 0]) });
});
const refund = worker.task(
  "refund",
  { version },
  db.compensation(async ({ cents, scan }: Payment & { scan: Buffer }, tx) => {
    await tx.query("SELECT move($1, 1, $2)", [`refund ${scan.toString("hex")}`, cents]);
  }),
);
const regret = worker.function("regret", { version, uses: [refund] }, async (payment: Payment, ctx) => {
  const { cents } = await ctx.step("debit", debit, payment, { compensate: refund });
  throw new Failure("REGRETTED", { message: `paid ${cents}` });
});

await new Client(address).deploy(regret);
await worker.run();
