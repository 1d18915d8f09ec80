import { get } from "../../lib/api";
import type { WorkflowSummary } from "../../lib/schemas";
import { can } from "../../lib/session.svelte";
import { href } from "../../lib/url";

/** The versions of each workflow, newest first. Empty if the caller may not list them. */
export async function loadWorkflows(signal: AbortSignal): Promise<Map<string, WorkflowSummary[]>> {
  const byName = new Map<string, WorkflowSummary[]>();
  if (!can("list")) return byName;
  const { workflows = [] } = await get<{ workflows?: WorkflowSummary[] }>("workflows", {}, signal);
  for (const workflow of workflows) byName.set(workflow.name, [...(byName.get(workflow.name) ?? []), workflow]);
  return byName;
}

/** The highest release, or else the highest pre-release. It is a withdrawn one only if all are withdrawn. */
export function latest(versions: WorkflowSummary[]): WorkflowSummary {
  const active = versions.filter(({ withdrawn_at_ms }) => !withdrawn_at_ms);
  return active.find(({ version }) => !version.split("+")[0].includes("-")) ?? active[0] ?? versions[0];
}

export function versionLabel(summary: WorkflowSummary, versions: WorkflowSummary[]): string {
  if (summary.withdrawn_at_ms) return `${summary.version} (withdrawn)`;
  return summary === latest(versions) ? `${summary.version} (latest)` : summary.version;
}

export function diffLink(name: string, from: string, to: string): string {
  return href(["workflows", name], { tab: "compare", from, version: to });
}

export function workflowPath(name: string, version?: string): string {
  return ["workflows", name, ...(version ? [version] : [])].map(encodeURIComponent).join("/");
}
