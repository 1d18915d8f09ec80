// The settings and the use of limits, in words.

import { formatCount } from "../../lib/format";
import type { Limit, LimitSettings } from "../../lib/schemas";

/** The key that all work shares whose key expression fails. */
export const INVALID_KEY = "(invalid)";

export const WHEN_FULL: Record<string, string> = {
  queue: "Queue the new execution",
  skip: "Skip the new execution",
  cancel_running: "Cancel the oldest running execution",
  debounce: "Debounce: keep only the newest waiter",
};

/** A capacity, such as `20 at once, 50/s, burst 10`. */
export function formatCapacity({ concurrency, rate, burst = 1, quiet_period }: Partial<LimitSettings>): string {
  const parts = [
    concurrency !== undefined && `${formatCount(concurrency)} at once`,
    rate,
    burst > 1 && `burst ${formatCount(burst)}`,
    quiet_period && `the newest after ${quiet_period} of quiet`,
  ];
  // The usage of a key has no quiet period, but only a debounce can lack a capacity.
  return parts.filter(Boolean).join(", ") || "the newest after a quiet period";
}

export function limitStatus({ settings, usage }: Limit): { status: string; label?: string } {
  if (usage.key_error) return { status: "warning", label: "Key error" };
  if (settings.concurrency === 0) return { status: "paused", label: "Blocking" };
  if (usage.waiting) return { status: "limit", label: "Limiting" };
  if (usage.partial) return { status: "unknown" };
  return { status: usage.keys ? "active" : "idle" };
}
