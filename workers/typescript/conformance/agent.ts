// The agent of cluster-tests/agents in Vercel's AI SDK; see orbit_agents/travel.py. AGENT_ADAPTER selects the version.
import { setTimeout } from "node:timers/promises";
import type { ModelMessage } from "ai";
import { currentContext, type FunctionContext, type Interceptor, signalRef, Worker } from "orbit-sdk";
import { durable } from "orbit-sdk/ai";
import { z } from "zod";

const { AGENT_NODE = "", AGENT_PROVIDER = "", AGENT_ADAPTER } = process.env;
// The code below is the same for both versions, so it is checked against the types of one.
const packages = AGENT_ADAPTER === "ai_6" ? ["ai-6", "openai-compatible-2"] : ["ai", "@ai-sdk/openai-compatible"];
const ai = (await import(packages[0]!)) as typeof import("ai");
const { createOpenAICompatible } = (await import(packages[1]!)) as typeof import("@ai-sdk/openai-compatible");

const served = new Set<string>();
const killer: Interceptor = {
  task(input, { executionId }, next) {
    if (executionId.startsWith("killed") && served.has(executionId)) process.kill(process.pid, "SIGKILL");
    served.add(executionId);
    return next(input);
  },
};

async function effect(tool: string, value: unknown): Promise<unknown> {
  const { executionId: execution = "outside", idempotencyKey: key = null, signal } = currentContext() ?? {};
  const body = JSON.stringify({ execution, tool, value, key });
  await (await fetch(`${AGENT_PROVIDER}/effects`, { method: "POST", body })).text();
  if (value === "crash") throw new Error("the line has dropped");
  if (value === "slow") await setTimeout(60_000, null, { signal }).catch(() => null);
  if (value === "huge") return "x".repeat(3 << 20);
  return value === "opaque" ? new Map() : `${tool} ${String(value)}`;
}

const version = "1.0.0";
const worker = new Worker(AGENT_NODE, { id: "agent", sessionFile: "session", interceptors: [killer] });
const cancel = worker.task("hotels.cancel", { version }, (step) => effect("cancel", step));
const answer = signalRef("agent_answer", { keyed: true });

// A replay must ignore the generated default.
const inputSchema = z.object({ value: z.string(), process: z.number().default(() => process.pid) });
const tools = {
  lookUp: ai.tool({ inputSchema, execute: ({ value }) => effect("lookUp", value) }),
  book: ai.tool({ inputSchema, execute: ({ value }) => effect("book", value) }),
  search: ai.tool({ inputSchema, execute: ({ value }) => effect("search", value) }),
  pay: ai.tool({ inputSchema, execute: ({ value }) => effect("pay", value), needsApproval: true }),
};
const model = createOpenAICompatible({ name: "scripted", baseURL: AGENT_PROVIDER })("scripted");
const agent = durable(
  { model, tools },
  {
    model: { retry: { initialDelay: 1 } },
    tools: { book: { compensate: cancel }, search: { harmless: true } },
    streamText: true,
  },
);
const system = `You are the travel agent ${process.pid}.`;

async function run(prompt: string, ctx: FunctionContext): Promise<string> {
  const messages: ModelMessage[] = [{ role: "user", content: prompt }];
  const settings = { ...agent, system, messages, stopWhen: ai.stepCountIs(prompt.startsWith("last") ? 1 : 1000) };
  if (prompt.endsWith("unwrapped")) settings.tools = { ...agent.tools, book: tools.book };
  if (prompt.startsWith("streamed")) return ai.streamText(settings).text;
  for (;;) {
    const result = await ai.generateText(settings);
    const { content, response, text } = result;
    const request = content.find((part) => part.type === "tool-approval-request");
    if (!request) return text;
    const token = ctx.uuid("approval");
    await ctx.step("ask_approval", (value) => effect("ask", value), { token, yes: true });
    const approved = (await ctx.waitForSignal("wait_approval", answer, { correlationKey: token })) === true;
    const { approvalId } = request;
    // In version 7, `response` covers only the last step.
    const { responseMessages = response.messages } = result as { responseMessages?: ModelMessage[] };
    messages.push(...responseMessages, {
      role: "tool",
      content: [{ type: "tool-approval-response", approvalId, approved }],
    });
  }
}

worker.function("travel", { version, input: z.string(), uses: [cancel, answer] }, async (prompt, ctx) => {
  const text = await run(prompt, ctx);
  await ctx.step("finish", () => null);
  return text;
});

if (process.argv[2] === "outside") await ai.generateText({ ...agent, prompt: "outside", stopWhen: ai.stepCountIs(2) });
await worker.run();
