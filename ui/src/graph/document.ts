// The normalised workflow document (IR), as far as the UI reads it.
import type { Json } from "../lib/json";

export interface WorkflowDocument {
  name: string;
  version: string;
  description?: string;
  input?: Json;
  output?: Json;
  timeout?: number;
  attributes?: Record<string, { type: string; mutable?: boolean }>;
  expected_failures?: string[];
  tasks?: Record<string, { version: string; input?: Json; output?: Json }>;
  workflows?: Record<string, { version: string }>;
  functions?: Record<string, { version: string; uses?: Record<string, string[]> }>;
  signals?: Record<string, Json>;
  queries?: Record<string, string>;
  steps: Step[];
  handlers?: { failure?: Step[]; cancel?: Step[]; timeout?: Step[]; exit?: Step[]; event?: Record<string, Step[]> };
}

/** A step. The steps of a block are in topological order. */
export type Step = {
  id: string;
  description?: string;
  depends_on?: string[];
  task?: string;
  function?: string;
  workflow?: { name: string; version?: string };
  await?: { signal: string | string[]; key?: Json };
  sleep?: number | string;
  sleep_until?: number | string;
  compute?: string;
  set_attributes?: Record<string, Json>;
  signal?: { name: string };
  steps?: Step[];
  fail?: { code: string };
  continue_as_new?: Json;
  reply_to?: string;
  when?: Json;
  for?: Json;
  repeat?: Json;
  compensate?: Json;
};
