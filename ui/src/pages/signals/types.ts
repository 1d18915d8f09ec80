export interface KeyedSignal {
  signal: string;
  key: string;
  dedup_id?: string;
  state: string;
  received_at_ms: number;
  expires_at_ms: number;
  execution_id?: string;
  error?: string;
}

export interface KeyedWait {
  execution_id: string;
  run: number;
  unit: string;
  signals?: string[];
  since_ms: number;
}

export interface KeyedSignalList {
  signals?: KeyedSignal[];
  waits?: KeyedWait[];
  truncated?: boolean;
}
