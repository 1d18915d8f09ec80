// Requests and pages of the change feed.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as pb from "./gen/orbit/api/v1/orbit_pb.js";
import { oneOrSeveral, refuseUnknown } from "./listing.js";
import { type CallOptions, checkInteger } from "./options.js";

export const FOLLOW_WAIT_MS = 10_000;

/** Selects the changes that match every field. A list matches any of its values. */
export interface ChangeFilter {
  /** `*` stands for any characters. */
  workflow?: string | readonly string[];
  excludeWorkflow?: string | readonly string[];
  /** Defaults to all kinds, or only `status` if that filter is given. */
  kind?: string | readonly string[];
  status?: string | readonly string[];
  /** If true, only changes after which the execution has a suspended step. */
  attention?: boolean;
}

export interface ChangeOptions extends CallOptions {
  /** The `cursor` of an earlier page, with any filter. */
  cursor?: string;
  /** The position to begin at without a cursor. Defaults to `now`. */
  start?: "now" | "oldest";
  /** Defaults to 100. The maximum is 1,000. */
  pageSize?: number;
  /** Time to wait for a match, up to 60,000. A request without a cursor does not wait. */
  waitMs?: number;
}

/** A record of the change feed. It describes the execution after the change. */
export interface Change {
  /** The same in every read. */
  id: string;
  /** `status`, `attention`, `version`, `open_items` or `deleted`. Ignore an unknown kind. */
  kind: string;
  time: Date;
  executionId: string;
  /** Start of the first run. It tells executions with a reused id apart. */
  createdAt: Date;
  run: number;
  seq: number;
  workflow: string;
  version: string;
  status?: string;
  attention: boolean;
  errorCode?: string;
  expectedFailure: boolean;
  openItems?: number;
  itemKinds: string[];
}

export interface ChangePage {
  changes: Change[];
  /** Save it once the changes are processed, also if there are none. */
  cursor: string;
  hasMore: boolean;
  /** The shards that could not be read. Their changes follow in later pages. */
  unavailableShards: number[];
}

/** @internal */
export function changesRequest(
  { workflow, excludeWorkflow, kind, status, attention, ...rest }: ChangeFilter,
  { cursor, start, pageSize, waitMs = 0 }: ChangeOptions,
): MessageInitShape<typeof pb.ReadChangesRequestSchema> {
  refuseUnknown(rest);
  checkInteger("waitMs", waitMs, 0, 60_000);
  return {
    // A retry without a cursor begins at a later "now", and would skip the changes during the wait.
    ...(cursor === undefined || cursor === null ? { start } : { cursor, waitMs: BigInt(waitMs) }),
    limit: pageSize,
    workflows: oneOrSeveral("workflow", workflow),
    excludeWorkflows: [excludeWorkflow ?? []].flat(),
    kinds: oneOrSeveral("kind", kind),
    statuses: oneOrSeveral("status", status),
    attention,
  };
}

/** @internal */
export function changePage({ changes, cursor, hasMore, unavailableShards }: pb.ReadChangesResponse): ChangePage {
  return { changes: changes.map(toChange), cursor, hasMore, unavailableShards };
}

function toChange(change: pb.ExecutionChange): Change {
  const { id, kind, executionId, run, workflow, version, status, attention, errorCode, expectedFailure } = change;
  return {
    id,
    kind,
    time: new Date(Number(change.timeMs)),
    executionId,
    createdAt: new Date(Number(change.createdAtMs)),
    run,
    seq: Number(change.seq),
    workflow,
    version,
    status,
    attention,
    errorCode,
    expectedFailure,
    openItems: change.openItems === undefined ? undefined : Number(change.openItems),
    itemKinds: change.itemKinds,
  };
}
