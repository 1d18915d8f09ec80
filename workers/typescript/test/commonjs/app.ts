// Compiled with `tsc --module commonjs` against the packed SDK and the types from contracts.yaml.
import { Client, Failure, Worker } from "orbit-sdk";
import { OrbitService, type WorkflowSummary } from "orbit-sdk/api";
import type { tracingInterceptor } from "orbit-sdk/otel";
import { run } from "orbit-sdk/testing";
import type * as tasks from "./tasks";

export type Tracing = typeof tracingInterceptor;
export const list = async (client: Client): Promise<WorkflowSummary[]> =>
  (await client.stub.listWorkflows({})).workflows;

const charge: tasks.PaymentsChargeInput = { cents: 5, country: "NO", title: null, pair: ["a", 1] };
export const valid: [tasks.PaymentsChargeInput, tasks.MailSendV1x0x0Output, tasks.MailSendV2x0x0Output] = [
  { ...charge, items: [{ sku: "a", part: { sku: "b" } }] },
  1,
  null,
];
// @ts-expect-error: not in the enum
export const country: tasks.PaymentsChargeInput = { ...charge, country: "DK" };
// @ts-expect-error: a nested item lacks its sku
export const item: tasks.PaymentsChargeInput = { ...charge, items: [{ sku: "a", part: {} }] };
// @ts-expect-error: the wrong order
export const pair: tasks.PaymentsChargeInput = { ...charge, pair: [1, "a"] };
// @ts-expect-error: charge is required
export const output: tasks.PaymentsChargeOutput = { note: "" };
// @ts-expect-error: this contract's item is an integer
export const mail: tasks.MailSendV2x0x0Input = { item: { sku: "a" } };

const task = new Worker("127.0.0.1:7401").task<tasks.PaymentsChargeInput, tasks.PaymentsChargeOutput>(
  "payments.charge",
  { version: "1.0.0" },
  ({ cents }) => ({ charge: cents }),
);
void run(task, charge).then((result) => console.log(OrbitService.name, JSON.stringify(result)));

// A subclass may use the name of the constructor's option, with any type and visibility.
export class RateLimited extends Failure {
  private readonly retryAfterMs = "30000";
}
