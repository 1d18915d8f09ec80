// Text forms of numbers, durations, times and shell arguments.

const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
] as const;

/** A duration in its two largest units, such as `2h 5m`. */
export function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.floor(ms))}ms`;
  if (ms < 10_000) return `${Math.floor(ms / 100) / 10}s`;
  const index = UNITS.findIndex(([, size]) => ms >= size);
  if (index < 0) return "–";
  const [[unit, size], next] = UNITS.slice(index);
  const rest = next ? Math.floor((ms % size) / next[1]) : 0;
  return `${Math.floor(ms / size)}${unit}${rest ? ` ${rest}${next[0]}` : ""}`;
}

const EXACT_UNITS = [...UNITS, ["ms", 1]] as const;

/** A duration in the largest unit that divides it, such as `90m`. */
export function formatExactDuration(ms: number): string {
  const [unit, size] = EXACT_UNITS.find(([, size]) => ms >= size && ms % size === 0) ?? ["ms", 1];
  return `${ms / size}${unit}`;
}

/** The inverse of `formatExactDuration`, for the field `label`. Empty text has no value, and other text throws. */
export function parseDuration(label: string, text: string): number | undefined {
  if (!text.trim()) return undefined;
  if (text.trim() === "0") return 0;
  const [, count, unit] = /^(\d+) ?([a-z]+)$/.exec(text.trim()) ?? [];
  const ms = Number(count) * (EXACT_UNITS.find(([name]) => name === unit)?.[1] ?? NaN);
  if (!Number.isSafeInteger(ms)) throw new Error(`${label} must be a duration such as 90s, 5m or 7d, not “${text}”.`);
  return ms;
}

/** A time relative to now, such as `5m ago` or `in 2h 5m`. */
export function formatRelative(ms: number, nowMs: number): string {
  const distance = Math.abs(ms - nowMs);
  if (distance < 1000) return "just now";
  const text = formatDuration(distance - (distance % (distance < 60_000 ? 1000 : 60_000)));
  return ms > nowMs ? `in ${text}` : `${text} ago`;
}

/** A count. A lower bound ends with `+`. */
export function formatCount(count: number, atLeast = false): string {
  return count.toLocaleString("en-US") + (atLeast ? "+" : "");
}

/** A count with a noun whose plural ends with `s`. */
export function plural(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** The browser's offset from UTC at a time, in minutes east. */
export function localOffset(ms: number): number {
  return -new Date(ms).getTimezoneOffset();
}

/** An offset in minutes as a zone, such as `UTC+5:30`. */
export function formatOffset(offset: number): string {
  if (!offset) return "UTC";
  const [hours, minutes] = [Math.floor(Math.abs(offset) / 60), Math.abs(offset) % 60];
  return `UTC${offset < 0 ? "-" : "+"}${hours}${minutes ? `:${String(minutes).padStart(2, "0")}` : ""}`;
}

/** A time in RFC 3339, unless it is outside the range of `Date`. */
export function isoTime(ms: number): string | undefined {
  return new Date(Number(ms)).toJSON() ?? undefined;
}

/** A time at an offset in minutes, such as `2026-03-01 09:30:00 UTC+1`. */
export function formatTimestamp(ms: number, offset: number): string {
  const iso = isoTime(Number(ms) + offset * 60_000);
  return iso ? `${iso.slice(0, -5).replace("T", " ")} ${formatOffset(offset)}` : "–";
}

/** One argument for a POSIX shell. */
export function shellQuote(text: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
