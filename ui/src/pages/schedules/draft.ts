// The fields of the schedule form, and the requests that they become.

import { formatJson, parseJson } from "../../lib/json";
import type { Schedule } from "../../lib/schemas";

export type Draft = ReturnType<typeof toDraft>;

export function toDraft(schedule: Partial<Schedule> = {}) {
  return {
    id: schedule.schedule_id ?? "",
    workflow: schedule.workflow ?? "",
    version: schedule.version ?? "",
    input: schedule.input === undefined ? "{}" : formatJson(schedule.input, 2),
    kind: schedule.interval ? "interval" : "cron",
    cron: schedule.cron ?? "",
    timezone: schedule.timezone ?? "",
    interval: schedule.interval ?? "",
    overlap: schedule.overlap ?? "skip",
    catchUpWindow: schedule.catch_up_window ?? "",
    jitter: schedule.jitter ?? "",
    fairnessKey: schedule.fairness_key ?? "",
    priority: schedule.priority ?? 0,
  };
}

export type Timing = Pick<Schedule, "cron" | "timezone" | "interval">;

export function timing(draft: Draft): Timing {
  if (draft.kind === "interval") return { interval: draft.interval.trim() };
  return { cron: draft.cron.trim(), timezone: draft.timezone.trim() || "UTC" };
}

function settings(draft: Draft): Record<string, unknown> {
  return {
    workflow: draft.workflow.trim(),
    version: draft.version.trim(),
    input: parseJson(draft.input.trim() || "{}"),
    ...timing(draft),
    overlap: draft.overlap,
    catch_up_window: draft.catchUpWindow.trim(),
    jitter: draft.jitter.trim(),
    fairness_key: draft.fairnessKey,
    priority: draft.priority || undefined,
  };
}

export function createRequest(draft: Draft): object {
  const given = Object.entries(settings(draft)).filter(([name, value]) => name === "input" || value !== "");
  return { schedule_id: draft.id.trim(), ...Object.fromEntries(given) };
}

/** The changed settings, where an empty string restores the default. The revision detects a concurrent edit. */
export function updateRequest(draft: Draft, original: Schedule): object {
  const before = settings(toDraft(original));
  const changed = Object.entries(settings(draft)).filter(
    ([name, value]) => formatJson(value) !== formatJson(before[name]),
  );
  return { revision: original.revision, ...Object.fromEntries(changed) };
}
