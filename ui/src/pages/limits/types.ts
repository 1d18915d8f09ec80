// API responses about limits.

export interface Capacity {
  concurrency?: number;
  rate?: string;
  burst?: number;
}

export interface LimitSettings extends Capacity {
  task?: string;
  workflow?: string;
  key?: string;
  when_full?: string;
  overrides?: Record<string, Capacity>;
}

export interface Limit {
  name: string;
  settings: LimitSettings;
  revision: number;
  updated_at_ms: number;
  usage: { held: number; waiting: number; keys: number; partial?: boolean; key_error?: string };
}

export interface LimitDetails {
  limit: Limit;
  keys?: LimitKey[];
  sampled?: boolean;
}

export interface LimitKey extends Omit<Capacity, "burst"> {
  key: string;
  held: number;
  waiting: number;
  holders?: Permit[];
  waiters?: Permit[];
  next_grant_at_ms?: number;
}

export interface Permit {
  execution_id: string;
  workflow: string;
  unit?: string;
  since_ms: number;
}

export interface LimitWait {
  name: string;
  key: string;
  key_error?: string;
  usage?: LimitKey;
}
