import type { Explanation } from "../../lib/schemas";

/** Log lines are not written at the exact time of their events. */
const MARGIN_MS = 60_000;

/** Fills in a configured link to traces or logs. There is none if it needs a trace that the run lacks. */
export function expandLink(
  template: string | undefined,
  { summary, trace_id, as_of_ms }: Explanation,
): string | undefined {
  if (!template || (!trace_id && template.includes("{trace_id}"))) return undefined;
  const values = {
    trace_id: trace_id ?? "",
    execution_id: summary.execution_id,
    workflow: summary.workflow,
    from_ms: summary.created_at_ms - MARGIN_MS,
    to_ms: (summary.finished_at_ms ?? as_of_ms) + MARGIN_MS,
  };
  return Object.entries(values).reduce(
    (url, [name, value]) => url.replaceAll(`{${name}}`, encodeURIComponent(value)),
    template,
  );
}
