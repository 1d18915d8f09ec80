import type { Json } from "../../lib/json";

export interface WorkflowSummary {
  name: string;
  version: string;
  description?: string;
  definition_hash: string;
  steps?: string[];
  tasks?: string[];
  withdrawn_at_ms?: number;
}

export interface StepCount {
  step: string;
  executions: number;
  stuck: number;
}

export interface StepCounts {
  steps?: StepCount[];
  executions: number;
  at_least?: boolean;
}

interface ComparedVersion {
  version: string;
  open: number;
  at_least?: boolean;
}

export interface WorkflowDiff {
  from: ComparedVersion;
  to: ComparedVersion;
  changes?: { kind: string; step?: string; field?: string; before?: Json; after?: Json }[];
  truncated?: boolean;
}
