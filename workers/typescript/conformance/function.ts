// The durable function that docs/conformance.md specifies.
import { appendFileSync } from "node:fs";
import { Failure, type FunctionContext, taskRef } from "orbit-sdk";

const ITERATIONS = 3;

type Instruction =
  | { kind: "task" | "inline"; name: string; input: number; key?: string }
  | { kind: "scope" | "repeat"; name: string; steps: Instruction[] }
  | { kind: "all"; branches: Instruction[][] }
  | { kind: "fail" | "throw"; name: string };

interface Program {
  steps: Instruction[];
  log: string;
}

export const echo = taskRef("echo", { version: "1.0.0" });

export async function interpret({ steps, log }: Program, ctx: FunctionContext<Program>): Promise<unknown[]> {
  const results = [];
  for (const step of steps) results.push(await run(step, log, ctx));
  return results;
}

function run(step: Instruction, log: string, ctx: FunctionContext<Program>): Promise<unknown> {
  const enter = (line: string, steps: Instruction[]): Promise<unknown[]> => {
    appendFileSync(log, `${line}\n`);
    return interpret({ steps, log }, ctx);
  };
  switch (step.kind) {
    case "task":
      return ctx.call(step.name, echo, step.input, { key: step.key });
    case "inline": {
      const body = (input: number): number => {
        appendFileSync(log, `${step.name}\n`);
        return input;
      };
      return ctx.step(step.name, body, step.input);
    }
    case "scope":
      return ctx.scope(step.name, () => enter(step.name, step.steps));
    case "repeat":
      return ctx.repeat(step.name, 0, async (state) => {
        await enter(`${step.name} ${state}`, step.steps);
        return { done: state + 1 === ITERATIONS, value: state + 1 };
      });
    case "all":
      return Promise.all(step.branches.map((steps) => interpret({ steps, log }, ctx)));
    case "fail":
      throw new Failure(step.name);
    case "throw":
      throw new Error(step.name);
  }
}
