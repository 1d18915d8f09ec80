// Views of the placement of replicas.

import type { NodePlacement, PlannedMove, ShardReplicas } from "../../lib/schemas";

/** Totals per zone, ordered by name. Nodes without a zone have the empty name. */
export function zoneTotals(nodes: NodePlacement[]) {
  return [...new Set(nodes.map((node) => node.zone ?? ""))].sort().map((name) => {
    const members = nodes.filter((node) => (node.zone ?? "") === name);
    return {
      name,
      nodes: members.length,
      down: members.filter((node) => ["down", "replaced"].includes(node.state)).length,
      replicas: members.reduce((sum, node) => sum + node.replicas, 0),
      leaders: members.reduce((sum, node) => sum + node.leaders, 0),
    };
  });
}

export function nodesIn(shard: ShardReplicas | undefined, state: string): number[] {
  return (shard?.replicas ?? []).filter((replica) => replica.state === state).map((replica) => replica.node);
}

/** Puts the most urgent items first, and otherwise keeps the order. A long table shows only its first rows. */
export function urgentFirst<T>(items: T[], urgency: (item: T) => number | boolean): T[] {
  return [...items].sort((a, b) => Number(urgency(b)) - Number(urgency(a)));
}

/** Each reason that blocks a move, with the number of groups that it blocks. The most common is first. */
export function blockers(moves: PlannedMove[]) {
  const reasons = [...new Set(moves.flatMap((move) => move.waits_for ?? []))].map((reason) => ({
    reason,
    groups: new Set(moves.filter((move) => move.waits_for === reason).map((move) => move.shard)).size,
  }));
  return urgentFirst(reasons, ({ groups }) => groups);
}
