// Converts a document to a tree of graph nodes.
import { formatDuration } from "../lib/format";
import type { Step, WorkflowDocument } from "./document";

export interface OutlineNode {
  /** The step's name in the API, such as `order.charge` or `on:event:paid.log`. */
  key: string;
  title: string;
  detail: string;
  /** Keys of the siblings that it waits for. */
  dependencies: string[];
  children: OutlineNode[];
  /** Absent for a handler. */
  step?: Step;
}

export interface Outline {
  steps: OutlineNode[];
  handlers: OutlineNode[];
}

export function outline(document: WorkflowDocument): Outline {
  const { event = {}, ...end } = document.handlers ?? {};
  return {
    steps: block(document.steps, ""),
    handlers: [
      ...Object.entries(event).map(([name, steps]) => handler(`on:event:${name}`, `On signal ${name}`, steps)),
      ...Object.entries(end).map(([name, steps]) => handler(`on:${name}`, `On ${name}`, steps)),
    ],
  };
}

/** All nodes in document order, each block before its steps. */
export function flatten({ steps, handlers }: Outline): OutlineNode[] {
  const visit = (node: OutlineNode): OutlineNode[] => [node, ...node.children.flatMap(visit)];
  return [...steps, ...handlers].flatMap(visit);
}

function handler(key: string, title: string, steps: Step[]): OutlineNode {
  return { key, title, detail: "handler", dependencies: [], children: block(steps, `${key}.`) };
}

function block(steps: Step[], prefix: string): OutlineNode[] {
  return steps.map((step) => ({
    key: prefix + step.id,
    title: step.id,
    detail: describe(step),
    dependencies: (step.depends_on ?? []).map((id) => prefix + id),
    children: block(step.steps ?? [], `${prefix}${step.id}.`),
    step,
  }));
}

function describe(step: Step): string {
  const parts = [step.for && "for each", step.repeat && "repeat", kind(step), "when" in step && "conditional"];
  return parts.filter(Boolean).join(" · ");
}

function kind(step: Step): string {
  if (step.task) return step.task;
  if (step.function) return `function ${step.function}`;
  if (step.workflow) return `child ${step.workflow.name}`;
  if (step.await) return `await ${[step.await.signal].flat().join(", ")}`;
  if (step.signal) return `send ${step.signal.name}`;
  if (step.fail) return `fail ${step.fail.code}`;
  if (step.set_attributes) return `set ${Object.keys(step.set_attributes).join(", ")}`;
  if (step.steps) return "block";
  if (typeof step.sleep === "number") return `sleep ${formatDuration(step.sleep)}`;
  if ("sleep" in step || "sleep_until" in step) return "sleep";
  return "continue_as_new" in step ? "continue as new" : "compute";
}
