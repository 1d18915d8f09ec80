export interface Batch {
  batch_id: string;
  action: string;
  status: string;
  stopped?: boolean;
  total: number;
  at_least?: boolean;
  done: number;
  failed: number;
  errors?: { execution_id: string; code: string; message: string }[];
  created_at_ms: number;
  finished_at_ms?: number;
  note?: string;
  /** The target of a migration. */
  version?: string;
}

export interface BatchPage {
  batches?: Batch[];
  next_cursor?: string;
}
