// API responses, as far as this page reads them.

import type { Json } from "../../lib/json";
import type { LimitWait } from "../limits/types";

export interface Failure {
  code: string;
  message: string;
}

export interface ExecutionSummary {
  execution_id: string;
  run: number;
  workflow: string;
  version: string;
  status: string;
  attention?: number;
  created_at_ms: number;
  updated_at_ms: number;
  finished_at_ms?: number;
  attributes?: Record<string, Json>;
  error?: Failure;
}

export interface Explanation {
  summary: ExecutionSummary;
  message: string;
  units?: UnitSummary[];
  units_omitted?: number;
  root_cause?: { execution_id: string; unit?: string; message: string };
  steps?: StepSummary[];
  last_seq: number;
  latest_run: number;
  parent_execution_id?: string;
  parent_unit?: string;
  schedule_id?: string;
  compensation?: string;
  internal_error?: Failure;
  trace_id?: string;
  annotations?: Annotation[];
  next_version?: string;
  limit?: LimitWait;
  as_of_ms: number;
}

/** A fact that is stored beside the history. It follows the event `seq`, which is 0 at the start of the run. */
export type Annotation = { seq: number; timestamp_ms: number } & (
  | { type: "migration"; from_version: string; version: string }
  | { type: "migration_refused"; version: string; message: string }
  | { type: "rerun"; origin_execution_id: string; origin_run: number; from_step: string }
);

export interface Effect {
  kind: string;
  message: string;
}

export interface Migration {
  outcome: string;
  from_version: string;
  version: string;
  obstacles?: { message: string }[];
  warnings?: { message: string }[];
  effects?: Effect[];
}

export interface Rerun {
  execution_id: string;
  version: string;
  created?: boolean;
  kept_steps?: string[];
  repeated_steps?: string[];
}

export interface StepSummary {
  step: string;
  counts?: { status: string; count: number }[];
  not_started?: number;
  repeated?: boolean;
  unit?: UnitSummary;
  started_at_ms: number;
  finished_at_ms?: number;
}

export interface UnitSummary {
  key: string;
  step: string;
  status: string;
  attempt: number;
  first_seq: number;
  started_at_ms: number;
  dispatched_at_ms?: number;
  finished_at_ms?: number;
  error?: Failure;
  handled?: boolean;
  outcome_unknown?: boolean;
  task_name?: string;
  worker_id?: string;
  child_execution_id?: string;
  wait?: Wait;
}

export interface Wait {
  reason: string;
  message: string;
  until_ms?: number;
  signals?: string[];
  key?: string;
  unmatched?: { signal: string; seq: number }[];
  unmatched_count?: number;
  limit?: LimitWait;
}

export interface UnitPage {
  units?: UnitSummary[];
  total: number;
}

export type PayloadName = "input" | "output" | "error_details" | "heartbeat_details";

export interface Unit extends Partial<Record<PayloadName, Json>> {
  summary: UnitSummary;
  idempotency_key?: string;
  omitted?: PayloadName[];
}

export interface HistoryEvent {
  seq: number;
  timestamp_ms: number;
  type: string;
  step?: string;
  attempt?: number;
  error?: Failure;
  unknown?: boolean;
  reason?: string;
  worker_id?: string;
  queue?: { task: string };
  child?: { id: string };
  signal?: string | { name: string };
  signal_seq?: number;
  payload?: Json;
  delay_ms?: number;
  fire_at_ms?: number;
  action?: string;
  compensation?: string;
}

export interface ExecutionUpdate {
  kind: string;
  run: number;
  seq: number;
  event?: HistoryEvent;
  unit?: string;
  details?: Json;
}

export interface HistoryPage {
  events?: HistoryEvent[];
  next?: number;
}

export interface RunPage {
  runs?: Pick<ExecutionSummary, "run" | "status" | "created_at_ms" | "finished_at_ms">[];
}
