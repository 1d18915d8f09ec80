// The word, colour and icon of each status.

import type { IconName } from "./icons";

export type Tone = "ok" | "danger" | "warning" | "info" | "neutral";

export interface StatusStyle {
  label: string;
  tone: Tone;
  icon: IconName;
}

const STYLES: [Tone, IconName, string[]][] = [
  ["ok", "check", ["completed", "succeeded", "done", "complete", "healthy", "online", "active", "resumed", "latest"]],
  ["ok", "check", ["delivered", "in_effect", "handled", "settled", "redelivered"]],
  ["ok", "plus", ["added"]],
  ["danger", "minus", ["removed"]],
  ["danger", "error", ["failed", "start_failed", "unreadable", "unreachable", "lost", "failure"]],
  ["danger", "warning", ["internal_error", "stalled", "no_leader", "unhealthy"]],
  ["danger", "cancel", ["refused", "rejected"]],
  ["danger", "undo", ["compensation_failed", "undo_failed", "failed_undo"]],
  ["danger", "clock", ["timed_out", "late_success"]],
  ["warning", "warning", ["suspended", "stuck", "incomplete", "degraded", "warning"]],
  ["warning", "cancel", ["withdrawn", "refused_migration", "cancelled_rerun"]],
  ["warning", "skip", ["dropped", "dropped_signal"]],
  ["warning", "retry", ["retrying", "retry_wait", "retry", "repeated_signal"]],
  ["warning", "pause", ["paused", "long_pause"]],
  ["warning", "worker", ["no_worker"]],
  ["warning", "clock", ["expired", "time_ahead", "long_attempt"]],
  ["warning", "help", ["unknown", "uncertain_effects", "doubt", "in_doubt", "possibly_undone"]],
  ["info", "play", ["running", "dispatched", "started", "taken"]],
  ["info", "clock", ["waiting", "scheduled", "queued", "timer", "signal", "child", "delivery", "draining"]],
  ["info", "gauge", ["limit", "limited"]],
  ["info", "arrow-right", ["changed", "signalled", "delivering"]],
  ["info", "queue", ["kept", "buffered"]],
  ["info", "external", ["deferred"]],
  ["info", "undo", ["compensating"]],
  ["neutral", "cancel", ["cancelled"]],
  ["neutral", "error", ["expected_failure"]],
  ["neutral", "skip", ["skipped", "filtered", "duplicate", "not_sent"]],
  ["neutral", "undo", ["undone"]],
  ["neutral", "arrow-right", ["continued", "handed_over"]],
];

/** The style of a status or a kind of problem, in either case. An unknown one is neutral. */
export function statusStyle(status: string): StatusStyle {
  const name = status.toLowerCase();
  const [tone, icon] = STYLES.find(([, , names]) => names.includes(name)) ?? (["neutral", "circle"] as const);
  const words = name === "retry_wait" ? "retrying" : name.replaceAll("_", " ");
  return { label: words.charAt(0).toUpperCase() + words.slice(1), tone, icon };
}
