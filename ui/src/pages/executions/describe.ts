import { statusStyle } from "../../lib/status";
import { formatTime } from "../../lib/time.svelte";
import { COMPARISONS, FILTER_LABELS, TIME_FILTERS } from "./filter";

/** One filter in words, such as `Problem: No worker`. */
export function describeFilter(name: string, value: string): string {
  const [, attribute, operator] = name.split(".");
  if (COMPARISONS.has(operator)) return `Attribute ${attribute}: ${COMPARISONS.get(operator)} ${value}`;
  const label = FILTER_LABELS[name] ?? name.replace("attr.", "Attribute ");
  if (name === "status" || name === "problem") return `${label}: ${statusStyle(value).label}`;
  if (name === "workflows") return `${label}: ${value.replaceAll(",", ", ")}`;
  const isTime = TIME_FILTERS.includes(name) && /^\d+$/.test(value);
  return `${label}: ${isTime ? formatTime(Number(value)) : value}`;
}
