// The dry run of a migration of many executions.

import { send } from "../lib/api";
import { mergeGroups } from "../lib/groups";
import type { MigrationTarget } from "./target";

export interface FindingGroup {
  message: string;
  count: number;
  execution_ids?: string[];
}

export interface MigrationCheck {
  movable: number;
  unchanged: number;
  refused: number;
  obstacles?: FindingGroup[];
  warnings?: FindingGroup[];
  next_cursor?: string;
}

/** Adds up all pages of the check. */
export async function checkMigration(
  request: MigrationTarget & { execution_ids: string[] },
  signal: AbortSignal,
): Promise<MigrationCheck> {
  let sum: MigrationCheck = { movable: 0, unchanged: 0, refused: 0 };
  do {
    const page = await send<MigrationCheck>("POST", "migrations/check", { ...request, cursor: sum.next_cursor });
    signal.throwIfAborted();
    sum = {
      movable: sum.movable + page.movable,
      unchanged: sum.unchanged + page.unchanged,
      refused: sum.refused + page.refused,
      obstacles: mergeGroups(sum.obstacles, page.obstacles),
      warnings: mergeGroups(sum.warnings, page.warnings),
      next_cursor: page.next_cursor,
    };
  } while (sum.next_cursor);
  return sum;
}
