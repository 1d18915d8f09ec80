import type { Json } from "../../lib/json";

export interface Problem {
  kind: string;
  message: string;
  unit?: string;
  error_code?: string;
  task_name?: string;
  since_ms: number;
}

export interface ExecutionSummary {
  execution_id: string;
  workflow: string;
  version: string;
  status: string;
  created_at_ms: number;
  finished_at_ms?: number;
  attributes?: Record<string, Json>;
  error?: { code: string; message: string };
  parent?: { execution_id: string };
  problems?: Problem[];
}

export interface ExecutionPage {
  executions?: ExecutionSummary[];
  next_cursor?: string;
}

export interface Count {
  count: number;
  at_least?: boolean;
  groups?: { workflow?: string; version?: string; error_code?: string; count: number }[];
}
