// Partial reports. With `partial=true`, the node leaves out the shards that do not respond, and names them.

interface Report {
  unavailable_shards?: number[];
}

/** The shards that any of the reports omits, in order. */
export function unavailableShards(...reports: (Report | undefined)[]): number[] {
  return [...new Set(reports.flatMap((report) => report?.unavailable_shards ?? []))].sort((a, b) => a - b);
}

/** Marks a count as a lower bound if it omits a shard. */
export function asLowerBound<T extends Report & { at_least?: boolean }>(count: T): T {
  return count.unavailable_shards?.length ? { ...count, at_least: true } : count;
}

/** The start of a sentence about shards, such as `Shards 1, 3 are`. */
export function shardsAre(shards: number[]): string {
  return shards.length === 1 ? `Shard ${shards[0]} is` : `Shards ${shards.join(", ")} are`;
}
