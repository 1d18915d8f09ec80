// The adapter for Vercel's AI SDK. It imports nothing from the SDK, so that one module serves versions 6 and 7.
import { type Model, MODEL_OPTIONS, type ModelOptions, wrapModel } from "./agents/model.js";
import { type Tool, TOOL_OPTIONS, type ToolOptions, wrapTool } from "./agents/tools.js";

export type { ModelOptions, ToolOptions };

/** The versions of the language model specification in AI SDK 6 and 7. */
const SPECIFICATIONS = ["v3", "v4"];

export interface DurableOptions<Tools = Record<string, unknown>> {
  /** The options of the model's steps. */
  model?: ModelOptions;
  /** The options of each tool's steps. */
  tools?: { [Name in keyof Tools]?: ToolOptions };
  /** In a streamed request, reports the text so far as heartbeat details. */
  streamText?: boolean;
}

const OPTIONS: Record<keyof DurableOptions, true> = { model: true, tools: true, streamText: true };

/**
 * Returns a model and tools whose requests and calls are steps inside a durable function. Elsewhere they run as before.
 *
 * @example
 * await generateText({ ...durable({ model, tools }, { tools: { book: { compensate: cancel } } }), prompt });
 */
export function durable<Agent extends { model: { specificationVersion: string }; tools?: Record<string, object> }>(
  agent: Agent,
  options: DurableOptions<Agent["tools"]> = {},
): Agent {
  if (typeof agent.model !== "object") {
    throw new TypeError("a durable model cannot be an id; pass a provider's model, such as gateway(id)");
  }
  const version = agent.model.specificationVersion;
  if (!SPECIFICATIONS.includes(version)) {
    throw new TypeError(`the model specification ${version} is not supported; use a provider for AI SDK 6 or 7`);
  }
  checkOptions("durable", options, OPTIONS);
  checkOptions("the model", options.model ?? {}, MODEL_OPTIONS);
  const toolOptions = (options.tools ?? {}) as Record<string, ToolOptions | undefined>;
  for (const [name, settings = {}] of Object.entries(toolOptions)) {
    if (!agent.tools?.[name]) throw new TypeError(`there are options for the unknown tool ${name}`);
    checkOptions(`the tool ${name}`, settings, TOOL_OPTIONS);
  }
  const wrap = ([name, tool]: [string, Tool]): [string, Tool] => [name, wrapTool(name, tool, toolOptions[name] ?? {})];
  return {
    ...agent,
    model: wrapModel(agent.model as Model, options.model ?? {}, options.streamText ?? false),
    ...(agent.tools && { tools: Object.fromEntries(Object.entries(agent.tools).map(wrap)) }),
  };
}

function checkOptions(owner: string, options: object, allowed: object): void {
  const unknown = Object.keys(options).find((option) => !Object.hasOwn(allowed, option));
  if (unknown)
    throw new TypeError(`${owner} has the unknown option ${unknown}; use ${Object.keys(allowed).join(", ")}`);
}
