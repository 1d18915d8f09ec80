// The tasks of the workflow `signup`.
import { Failure, Worker } from "orbit-sdk";
import { z } from "zod";

const User = z.object({ email: z.string() });
const Mail = z.object({ to: z.string(), account: z.string() });

export const worker = new Worker(process.env.ORBIT_ADDRESSES ?? "127.0.0.1:7401");

worker.task("accounts.create", { version: "1.0.0", input: User }, (user, ctx) => {
  // A task can arrive twice. Give the key to your database or service, so that it can ignore the repeat.
  console.log(`creating an account for ${user.email} with the key ${ctx.idempotencyKey}`);
  return { id: `user:${user.email}` };
});

worker.task("accounts.delete", { version: "1.0.0", input: User }, (user) => {
  console.log(`deleting the account of ${user.email}`);
});

worker.task("mail.send", { version: "1.0.0", input: Mail }, (mail) => {
  if (!mail.to.includes("@")) {
    throw new Failure("BAD_ADDRESS", { message: `${mail.to} is not an email address`, retryable: false });
  }
  console.log(`asking ${mail.to} to confirm`);
});
