// Makes the requests of a language model steps. The types are the parts of the AI SDK's specification that it needs.
import { attempt, Failure, messageOf } from "../errors.js";
import type { FunctionContext, StepOptions } from "../functions/context.js";
import { currentFunctionContext } from "../functions/current.js";
import type { Context } from "../task.js";
import { requireDurable, type ToolDefinition } from "./tools.js";
import { currentTurns, type ToolCall } from "./turns.js";

const HEARTBEAT_MS = 250;
const TRANSIENT_STATUSES = [408, 409, 429];
const NO_USAGE = { inputTokens: {}, outputTokens: {} };

export type ModelOptions = Pick<StepOptions, "retry" | "onFailure" | "timeout" | "queueTimeout" | "heartbeatTimeout">;

export const MODEL_OPTIONS: Record<keyof ModelOptions, true> = {
  retry: true,
  onFailure: true,
  timeout: true,
  queueTimeout: true,
  heartbeatTimeout: true,
};

/** A part of a message, a response or a stream. */
interface Part {
  type: string;
  id?: string;
  text?: string;
  delta?: string;
  toolCallId?: string;
  toolName?: string;
  input?: unknown;
  error?: unknown;
  timestamp?: Date | string;
  providerMetadata?: unknown;
  data?: { type?: string; url?: URL | string };
}

interface Request {
  prompt: { role: string; content: string | Part[] }[];
  tools?: ToolDefinition[];
  abortSignal?: AbortSignal;
}

/** The output of a step. For a streamed request, `content` has the parts of the stream. */
interface Response {
  content: Part[];
  response?: { id?: string; modelId?: string; timestamp?: Date | string };
}

export interface Model {
  specificationVersion: string;
  provider: string;
  modelId: string;
  supportedUrls: unknown;
  doGenerate(request: Request): PromiseLike<Response>;
  doStream(request: Request): PromiseLike<{ stream: ReadableStream<Part> }>;
}

export function wrapModel(model: Model, options: ModelOptions, streamsText: boolean): Model {
  return {
    specificationVersion: model.specificationVersion,
    provider: model.provider,
    modelId: model.modelId,
    get supportedUrls() {
      return model.supportedUrls;
    },
    async doGenerate(request) {
      const ctx = currentFunctionContext();
      if (!ctx) return model.doGenerate(request);
      const result = await requestModel(ctx, request, options, async ({ signal }) => {
        const { response, ...result } = await model.doGenerate({ ...request, abortSignal: signal });
        // The request has the whole transcript, and the response's body repeats its content.
        const { id, modelId, timestamp } = response ?? {};
        return { ...result, request: undefined, response: { id, modelId, timestamp } };
      });
      // The mock of a test needs only `content`.
      const reason = result.content.some(({ type }) => type === "tool-call") ? "tool-calls" : "stop";
      const defaults = { usage: NO_USAGE, warnings: [], finishReason: { unified: reason } };
      return { ...defaults, ...result, response: result.response && withDate(result.response) };
    },
    async doStream(request) {
      const ctx = currentFunctionContext();
      if (!ctx) return model.doStream(request);
      const response = requestModel(ctx, request, options, async (step) => {
        const { stream } = await model.doStream({ ...request, abortSignal: step.signal });
        return { content: await collect(stream, streamsText ? step : undefined) };
      });
      // The SDK only logs an exception from here, and returns the text so far. A broken stream ends the run instead.
      return { stream: await response.then(recordedStream, brokenStream) };
    },
  };
}

function recordedStream({ content }: Response): ReadableStream<Part> {
  return new ReadableStream({
    start(controller) {
      for (const part of content) controller.enqueue(withDate(part));
      controller.close();
    },
  });
}

function brokenStream(error: unknown): ReadableStream<Part> {
  return new ReadableStream({ start: (controller) => controller.error(error) });
}

async function requestModel(
  ctx: FunctionContext,
  { prompt, tools = [] }: Request,
  options: ModelOptions,
  send: (step: Context) => Promise<Response>,
): Promise<Response> {
  tools.forEach(requireDurable);
  const content = prompt.findLast(({ role }) => role !== "system")?.content;
  const parts = Array.isArray(content) ? content : [];
  const turns = currentTurns();
  const key = turns.begin(parts.flatMap(({ toolCallId }) => toolCallId ?? []));
  const body = async (_: unknown, step: Context): Promise<unknown> => {
    const response = await send(step).catch((error: unknown) => Promise.reject(modelFailure(error)));
    return JSON.parse(JSON.stringify(response, withBase64));
  };
  // A replay compares this input. It has no instructions, so that editing them suspends nothing.
  const newest = parts.map(({ type, text, toolName }) => (toolName ? { tool: toolName } : (text ?? type)));
  const response = (await ctx.step("model", body, newest, { ...options, key })) as Response | null;
  if (!Array.isArray(response?.content)) throw new TypeError("the output of the step model needs `content`");
  for (const { data } of response.content) if (data?.type === "url") data.url = new URL(data.url!);
  const calls = response.content.filter(({ type }) => type === "tool-call");
  makeIdsUnique(calls);
  turns.noteCalls(key, calls.map(toolCallOf));
  return response;
}

/** Some servers give all calls one id. Only the id ties a call to its key, its recorded arguments and its approval. */
function makeIdsUnique(calls: Part[]): void {
  const ids = new Set<string | undefined>();
  for (const [position, call] of calls.entries()) {
    while (ids.has(call.toolCallId)) call.toolCallId = `${call.toolCallId ?? "call"}_${position + 1}`;
    ids.add(call.toolCallId);
  }
}

function toolCallOf({ toolName = "", toolCallId = "", input }: Part): ToolCall {
  return { tool: toolName, id: toolCallId, input: attempt(() => JSON.parse(input as string) as unknown) ?? input };
}

/** Reads a stream, and joins its deltas. The heartbeats of `step` get the text so far. */
async function collect(stream: ReadableStream<Part>, step?: Context): Promise<Part[]> {
  const parts: Part[] = [];
  let text = "";
  let dueMs = 0;
  for await (const part of stream) {
    if (part.type === "error") throw part.error;
    const last = parts.at(-1);
    const continues = last?.delta !== undefined && last.type === part.type && last.id === part.id;
    if (continues && !part.providerMetadata) last.delta += part.delta!;
    else if (part.type !== "raw") parts.push({ ...part });
    if (part.type === "text-delta") text += part.delta;
    if (step && text && performance.now() >= dueMs) {
      step.heartbeat({ text });
      dueMs = performance.now() + HEARTBEAT_MS;
    }
  }
  return parts;
}

function modelFailure(error: unknown): Failure {
  const { statusCode: status, responseHeaders: headers = {} } = Object(error) as {
    statusCode?: number;
    responseHeaders?: Record<string, string>;
  };
  const after = headers["retry-after"] ?? "";
  const retryAfterMs = Number(headers["retry-after-ms"]) || Number(after) * 1000 || Date.parse(after) - Date.now();
  // A response that breaks off has the status 200.
  const retryable = status === undefined || status < 400 || status >= 500 || TRANSIENT_STATUSES.includes(status);
  const message = status ? `status ${status}: ${messageOf(error)}` : messageOf(error);
  return new Failure("MODEL_ERROR", { message, retryable, retryAfterMs, details: { status }, cause: error });
}

/** The specification accepts base64 text wherever it has bytes. */
function withBase64(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  return original instanceof Uint8Array ? Buffer.from(original).toString("base64") : value;
}

function withDate<T extends { timestamp?: Date | string }>(value: T): T {
  return value.timestamp ? { ...value, timestamp: new Date(value.timestamp) } : value;
}
