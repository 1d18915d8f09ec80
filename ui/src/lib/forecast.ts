// The forecast in the preview of a redrive or rerun.

import { formatCount, plural } from "./format";
import type { ForecastChange } from "./schemas";

const NAMED_UNITS = 10;

/** The work of execution `id` and its relatives that a new failure would undo. Other changes are among the warnings. */
export function undoneOnFailure(id: string, changes: ForecastChange[] = []): string[] {
  return changes
    .filter(({ change }) => change === "undoes")
    .map((change) => {
      const owner = change.execution_id === id ? "" : ` of ${change.execution_id}`;
      return `a new failure would undo ${listUnits(change)}${owner}`;
    });
}

function listUnits({ units = [], units_omitted = 0 }: ForecastChange): string {
  const named = units.slice(0, NAMED_UNITS).map((unit) => `\`${unit}\``);
  const others = units.length - named.length + units_omitted;
  if (!named.length) return plural(others, "unit");
  return named.join(", ") + (others ? ` and ${formatCount(others)} more` : "");
}
