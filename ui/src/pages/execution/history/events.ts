// Reading and summarising events.

import { formatDuration } from "../../../lib/format";
import { formatJson, type Json } from "../../../lib/json";
import type { HistoryEvent, HistoryPage, StepSpec } from "../../../lib/schemas";
import type { Run } from "../run.svelte";

/** One event with its payloads. */
export async function readEvent(run: Run, seq: number, signal: AbortSignal): Promise<HistoryEvent | undefined> {
  return (await run.get<HistoryPage>("history", { from: seq, limit: 1 }, signal)).events?.at(0);
}

export function describeSpec({ kind, target, label, source, excerpt }: StepSpec): string {
  return [target ? `${kind} ${target}` : kind, label && `key ${label}`, source, excerpt].filter(Boolean).join(" · ");
}

/** One phrase for each attribute that a step has set or cleared. */
export function describeAttributes(changes: Json | undefined): string[] {
  if (typeof changes !== "object" || !changes) return [];
  return Object.entries(changes).map(([name, value]) =>
    value === null ? `${name} cleared` : `${name} = ${formatJson(value)}`,
  );
}

/** The main fields of an event, in one line. */
export function describeEvent(event: HistoryEvent, maxLength = 200): string {
  const { attempt = 1, error, signal, fire_at_ms, compensation = "none" } = event;
  const parts = [
    attempt > 1 && `attempt ${attempt}`,
    event.spec && describeSpec(event.spec),
    ...(event.type === "StepSucceeded" ? describeAttributes(event.attributes) : []),
    event.queue?.task,
    event.child && `child ${event.child.id}`,
    event.worker_id && `worker ${event.worker_id}`,
    typeof signal === "string" ? signal : signal?.name,
    event.signal_seq && `signal of event ${event.signal_seq}`,
    event.reply_to && `reply to ${event.reply_to}`,
    fire_at_ms && `due after ${formatDuration(fire_at_ms - event.timestamp_ms)}`,
    // An omitted payload is `null`, so an absent item is still told apart.
    event.type === "ItemCorrected" && (event.item === undefined ? "the list now ends before this element" : "new item"),
    event.action,
    event.reason,
    event.unknown && "outcome unknown",
    error && `${error.code}: ${error.message}`,
    compensation !== "none" && `compensation ${compensation}`,
  ];
  const line = parts.filter(Boolean).join(" · ");
  return line.length > maxLength ? `${line.slice(0, maxLength)}…` : line;
}
