// The fields of the limit form, and the settings that they become.

import { formatKey, parseKey } from "../../lib/keys";
import type { LimitOverride, LimitSettings } from "../../lib/schemas";

export type Draft = ReturnType<typeof toDraft>;
export type OverrideDraft = ReturnType<typeof toOverrideDraft>;
type CapacityDraft = Record<keyof LimitOverride, string>;

export function toDraft(settings: Partial<LimitSettings> = {}) {
  return {
    kind: settings.workflow ? "workflow" : "task",
    target: settings.workflow ?? settings.task ?? "",
    key: settings.key ?? "",
    keyPerRun: settings.key_per_run ?? false,
    fair: settings.fair ?? false,
    within: settings.within ?? "",
    locked: settings.locked ?? false,
    ...toCapacityDraft(settings),
    whenFull: settings.when_full ?? "queue",
    quietPeriod: settings.quiet_period ?? "",
    maxDelay: settings.max_delay ?? "",
    queueTimeout: settings.queue_timeout ?? "",
    overrides: Object.entries(settings.overrides ?? {}).map(([key, own]) => toOverrideDraft(formatKey(key), own)),
  };
}

/** One row of overrides. `savedKey` is absent in a new row. */
export function toOverrideDraft(savedKey?: string, capacity: LimitOverride = {}) {
  return { savedKey, key: savedKey ?? "", ...toCapacityDraft(capacity) };
}

function toCapacityDraft({ concurrency, rate = "", burst }: LimitOverride): CapacityDraft {
  return { concurrency: String(concurrency ?? ""), rate, burst: String(burst ?? "") };
}

export function isDebounce({ kind, whenFull }: Draft): boolean {
  return kind === "workflow" && whenFull === "debounce";
}

/** Throws on the mistakes that a request cannot express. The node checks the rest. */
export function toSettings(draft: Draft): LimitSettings {
  const overrides = new Map<string, LimitOverride>();
  for (const row of draft.overrides) {
    if (!row.key.trim()) throw new Error('Each override needs a key. For the empty key, enter "".');
    const key = parseKey(row.key);
    if (overrides.has(key)) throw new Error(`The key ${formatKey(key)} has two overrides. Remove one.`);
    overrides.set(key, toCapacity(row));
  }
  return {
    [draft.kind]: draft.target.trim(),
    key: draft.key.trim() || undefined,
    key_per_run: draft.keyPerRun && draft.kind === "workflow" && draft.key.trim() ? true : undefined,
    within: (draft.kind === "task" && draft.within.trim()) || undefined,
    locked: draft.locked || undefined,
    fair: draft.fair && draft.kind === "task" ? true : undefined,
    ...toCapacity(draft),
    when_full: draft.kind === "workflow" ? draft.whenFull : undefined,
    quiet_period: (isDebounce(draft) && draft.quietPeriod.trim()) || undefined,
    max_delay: (isDebounce(draft) && draft.maxDelay.trim()) || undefined,
    queue_timeout: (draft.kind === "workflow" && draft.queueTimeout.trim()) || undefined,
    overrides: Object.fromEntries(overrides),
  };
}

function toCapacity({ concurrency, rate, burst }: CapacityDraft): LimitOverride {
  return {
    concurrency: toCount("Concurrency", concurrency.trim()),
    rate: rate.trim() || undefined,
    burst: toCount("Burst", burst.trim()),
  };
}

function toCount(label: string, text: string): number | undefined {
  if (!/^\d{0,7}$/.test(text)) throw new Error(`${label} must be a whole number up to 1000000, not “${text}”.`);
  return text ? Number(text) : undefined;
}
