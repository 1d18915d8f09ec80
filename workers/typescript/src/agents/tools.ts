// Makes the calls of an AI SDK tool steps.
import { Failure, messageOf } from "../errors.js";
import { type InlineStepOptions, StepFailed } from "../functions/context.js";
import { currentFunctionContext } from "../functions/current.js";
import { encode } from "../json.js";
import type { Context } from "../task.js";
import { currentTurns, stepNameOf } from "./turns.js";

const MAX_RESULT_BYTES = 2 << 20;

export interface ToolOptions extends Omit<InlineStepOptions, "key" | "late" | "was" | "output"> {
  /** The tool may safely run again under a new key, so the model gets its failures as errors. */
  harmless?: boolean;
}

export const TOOL_OPTIONS: Record<keyof ToolOptions, true> = {
  harmless: true,
  compensate: true,
  retry: true,
  onFailure: true,
  deadline: true,
  timeout: true,
  queueTimeout: true,
  heartbeatTimeout: true,
};

export interface Tool {
  providerOptions?: Record<string, unknown>;
  execute?(input: unknown, call: { toolCallId: string; abortSignal?: AbortSignal }): unknown;
  toModelOutput?(result: { output: unknown }): unknown;
}

/** A tool in a model request. */
export interface ToolDefinition {
  type: string;
  name: string;
  providerOptions?: Record<string, unknown>;
}

/** The SDK copies a function tool's `providerOptions` into each request, so they carry the mark of `wrapTool`. */
export function requireDurable({ type, name, providerOptions }: ToolDefinition): void {
  if (type === "function" && !providerOptions?.orbit) {
    throw new TypeError(`the tool ${name} would run outside a step; pass it to durable, and use the returned tools`);
  }
}

export function wrapTool(name: string, tool: Tool, { harmless, ...options }: ToolOptions): Tool {
  const marked = { ...tool, providerOptions: { ...tool.providerOptions, orbit: { durable: true } } };
  if (!tool.execute) return marked;
  const execute = tool.execute.bind(tool);
  const settings = { retry: { maxAttempts: 1 }, onFailure: harmless ? "fail" : "suspend", ...options } as const;
  return {
    ...marked,
    execute(input, context) {
      const ctx = currentFunctionContext();
      if (!ctx) return execute(input, context);
      const call = { tool: name, id: context.toolCallId, input };
      const turns = currentTurns();
      const { key, input: sent } = turns.identify(call);
      const body = async (_: unknown, { signal }: Context): Promise<unknown> =>
        checked(name, await finalValue(execute(input, { ...context, abortSignal: signal })));
      return ctx.step(stepNameOf(name), body, sent, { ...settings, key }).catch((error: unknown) => {
        if (harmless || !(error instanceof StepFailed)) throw error;
        turns.noteFailure(call, error);
        return error;
      });
    },
    // The SDK hands the model whatever `execute` throws. An exception from here ends the run instead.
    toModelOutput(result) {
      const { output } = result;
      if (output instanceof StepFailed) throw output;
      if (tool.toModelOutput) return tool.toModelOutput(result);
      return typeof output === "string" ? { type: "text", value: output } : { type: "json", value: output ?? null };
    },
  };
}

/** A tool can yield preliminary results. */
async function finalValue(result: unknown): Promise<unknown> {
  if (!(Symbol.asyncIterator in Object(result))) return result;
  let last: unknown;
  for await (const value of result as AsyncIterable<unknown>) last = value;
  return last;
}

function checked(tool: string, result: unknown): unknown {
  const refusal = (code: string, reason: string): Failure =>
    new Failure(code, { message: `the result of the tool ${tool} ${reason}`, retryable: false, unknown: true });
  let size: number;
  try {
    size = encode(result).length;
  } catch (error) {
    throw refusal("INVALID_OUTPUT", `is not JSON: ${messageOf(error)}; return JSON, or a reference to a large field`);
  }
  if (size <= MAX_RESULT_BYTES) return result;
  const advice = "store large fields elsewhere, and return a reference";
  throw refusal("OUTPUT_TOO_LARGE", `has ${size} bytes, and the limit is ${MAX_RESULT_BYTES}; ${advice}`);
}
