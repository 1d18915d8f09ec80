// What a bulk rerun repeats, according to the dry runs of its first executions.
import { send, type ApiError } from "../lib/api";
import { undoneOnFailure } from "../lib/forecast";
import type { RerunExecutionResponse } from "../lib/schemas";

const SAMPLE_SIZE = 20;

interface Finding {
  status: string;
  message: string;
}

export interface RerunSample {
  size: number;
  groups: (Finding & { ids: string[] })[];
}

export async function sampleReruns(ids: string[], request: object, signal: AbortSignal): Promise<RerunSample> {
  const sample = ids.slice(0, SAMPLE_SIZE);
  const groups = new Map<string, RerunSample["groups"][number]>();
  for (const id of sample) {
    signal.throwIfAborted();
    for (const finding of await findingsOf(id, request)) {
      const earlier = groups.get(finding.message)?.ids ?? [];
      groups.set(finding.message, { ...finding, ids: [...new Set([...earlier, id])] });
    }
  }
  return { size: sample.length, groups: [...groups.values()].sort((a, b) => b.ids.length - a.ids.length) };
}

async function findingsOf(id: string, request: object): Promise<Finding[]> {
  try {
    const path = `executions/${encodeURIComponent(id)}/rerun`;
    const plan = await send<RerunExecutionResponse>("POST", path, { ...request, dry_run: true });
    const steps = plan.repeated_steps?.map((step) => `\`${step}\``).join(", ");
    return [
      ...(steps ? [{ status: "retry", message: `repeats ${steps}` }] : []),
      ...(plan.warnings ?? []).map((warning) => ({ status: "warning", message: withoutId(warning, id) })),
      ...undoneOnFailure(id, plan.if_fails).map((text) => ({ status: "compensating", message: withoutId(text, id) })),
    ];
  } catch (error) {
    return [
      {
        status: "failed",
        message: `the repeated work is unknown, because the dry run failed with ${(error as ApiError).code}`,
      },
    ];
  }
}

/** Lets equal warnings form a group. An id can be any word, so only known phrases change. */
function withoutId(warning: string, id: string): string {
  return warning
    .replace(`work of ${id} `, "work ")
    .replace(`reran ${id},`, "reran it,")
    .replace(` of ${id}.`, " of ID.");
}
