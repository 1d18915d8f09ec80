// The durable function that docs/conformance.md specifies.
import { appendFileSync } from "node:fs";
import { Failure, type FunctionContext, signalRef, StepFailed, type StepPromise, taskRef } from "orbit-sdk";

const ITERATIONS = 3;

interface Scope {
  kind: "scope";
  name: string;
  steps: Instruction[];
}

/** The instructions that are one step, which the code can cancel. */
type Single =
  | { kind: "task" | "inline"; name: string; input: number; key?: string; late?: "run" | "skip" }
  | { kind: "wait"; name: string; correlation_key?: string; timeout_ms?: number }
  | Scope;

type Instruction =
  | Single
  | { kind: "repeat"; name: string; steps: Instruction[] }
  | { kind: "race"; name: string; steps: Scope[] }
  | { kind: "cancel"; step: Single; steps: Instruction[] }
  | { kind: "timeout"; step: Single; ms: number }
  | { kind: "all"; branches: Instruction[][] }
  | { kind: "reply" | "fail" | "throw"; name: string };

interface Program {
  steps: Instruction[];
  log: string;
}

type Context = FunctionContext<Program>;

const echo = taskRef("echo", { version: "1.0.0" });
const ping = signalRef("ping");
const keyedPing = signalRef("keyed_ping", { keyed: true });
export const uses = [echo, ping, keyedPing];

export async function interpret({ steps, log }: Program, ctx: Context): Promise<unknown[]> {
  const results = [];
  for (const step of steps) results.push(await run(step, log, ctx));
  return results;
}

async function run(step: Instruction, log: string, ctx: Context): Promise<unknown> {
  switch (step.kind) {
    case "repeat":
      return ctx.repeat(step.name, 0, async (state) => {
        logger(log, `${step.name} ${state}`);
        await interpret({ steps: step.steps, log }, ctx);
        return { done: state + 1 === ITERATIONS, value: state + 1 };
      });
    case "all":
      return Promise.all(step.branches.map((steps) => interpret({ steps, log }, ctx)));
    case "reply": {
      const { payload, reply } = await ctx.receiveSignal(step.name, ping);
      await reply(payload);
      return payload;
    }
    case "race": {
      const branches = step.steps.map(({ name, steps }) => {
        const branch = (): Promise<unknown[]> => {
          logger(log, name);
          return interpret({ steps, log }, ctx);
        };
        return [name, branch] as const;
      });
      return ctx.race(step.name, Object.fromEntries(branches));
    }
    case "cancel":
    case "timeout": {
      const pending = request(step.step, log, ctx);
      await (step.kind === "cancel" ? interpret({ steps: step.steps, log }, ctx) : ctx.sleep("timer", step.ms));
      pending.cancel();
      return pending.catch(codeIfCancelled);
    }
    case "fail":
      throw new Failure(step.name);
    case "throw":
      throw new Error(step.name);
    default:
      return request(step, log, ctx);
  }
}

function request(step: Single, log: string, ctx: Context): StepPromise<unknown> {
  switch (step.kind) {
    case "task":
      return ctx.call(step.name, echo, step.input, { key: step.key, late: step.late });
    case "inline": {
      const body = (input: number): number => {
        logger(log, step.name);
        return input;
      };
      return ctx.step(step.name, body, step.input, { late: step.late });
    }
    case "scope":
      return ctx.scope(step.name, () => {
        logger(log, step.name);
        return interpret({ steps: step.steps, log }, ctx);
      });
    case "wait": {
      const options = { correlationKey: step.correlation_key, timeout: step.timeout_ms };
      return ctx.waitForSignal(step.name, step.correlation_key === undefined ? ping : keyedPing, options);
    }
  }
}

/** The SDK takes the call of any other outer function for a change of state, and would enter all finished blocks. */
function logger(file: string, line: string): void {
  appendFileSync(file, `${line}\n`);
}

function codeIfCancelled(error: unknown): string {
  if (error instanceof StepFailed && error.code === "STEP_CANCELLED") return error.code;
  throw error;
}
