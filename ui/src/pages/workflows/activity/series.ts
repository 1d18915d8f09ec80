// The series of the activity charts.

import type { ActivityInterval } from "../../../lib/schemas";

export interface Series {
  label: string;
  tone: string;
  value: (interval: ActivityInterval) => number | undefined;
  /** Drawn as a wide, pale bar. The other series are stacked in front of it. */
  behind?: boolean;
}

/** The number of `series-N` tones. */
const MAX_CODES = 6;

const occurring = (series: Series[], intervals: ActivityInterval[]) =>
  series.filter(({ value }) => intervals.some(value));

export function failureSeries(intervals: ActivityInterval[]): Series[] {
  return [
    { label: "Attempts", tone: "warning", value: (it) => it.failed_attempts, behind: true },
    { label: "Executions", tone: "danger", value: (it) => it.failed - (it.expected_failures ?? 0) },
    ...occurring([{ label: "Expected", tone: "neutral", value: (it) => it.expected_failures }], intervals),
  ];
}

/** The most frequent error codes of the period, then the rest. Together they add up to `failed`. */
export function errorCodeSeries(intervals: ActivityInterval[]): Series[] {
  const counts = (interval: ActivityInterval) => Object.entries(interval.failures_by_code ?? {});
  const sum = (interval: ActivityInterval, selects: (code: string) => boolean) =>
    counts(interval).reduce((total, [code, count]) => total + (selects(code) ? count : 0), 0);
  const totals = new Map<string, number>();
  for (const [code, count] of intervals.flatMap(counts)) totals.set(code, (totals.get(code) ?? 0) + count);
  // The node's own name for its rarest codes.
  totals.delete("OTHER");
  // The final order is by name, so that two codes do not swap colours when one overtakes the other.
  const codes = [...totals]
    .sort((a, b) => b[1] - a[1])
    .slice(0, MAX_CODES)
    .map(([code]) => code)
    .sort();
  const series: Series[] = [
    ...codes.map((label, at): Series => ({
      label,
      tone: `series-${at + 1}`,
      value: (it) => sum(it, (code) => code === label),
    })),
    { label: "Other codes", tone: "neutral", value: (it) => sum(it, (code) => !codes.includes(code)) },
    { label: "Code not recorded", tone: "faint", value: (it) => it.failed - sum(it, () => true) },
  ];
  return occurring(series, intervals);
}

/** The bottom and height of each value in a stack, as fractions of `top`. A small value stays visible. */
export function stack(values: number[], top: number): [number, number][] {
  const heights = values.map((value) => value && Math.max(value / top, 0.02));
  const sumTo = (end: number) => heights.slice(0, end).reduce((sum, height) => sum + height, 0);
  const scale = Math.max(1, sumTo(heights.length));
  return heights.map((height, at) => [sumTo(at) / scale, height / scale]);
}
