// Reports that group executions by finding, and arrive in pages.

/** Adds up the groups that have the same message, most frequent first. Each keeps its first page's examples. */
export function mergeGroups<G extends { message: string; count: number }>(...pages: (G[] | undefined)[]): G[] {
  const merged = new Map<string, G>();
  for (const group of pages.flatMap((page) => page ?? [])) {
    const earlier = merged.get(group.message);
    merged.set(group.message, earlier ? { ...earlier, count: earlier.count + group.count } : group);
  }
  return [...merged.values()].sort((a, b) => b.count - a.count);
}
