// Health of the node that serves the UI.

import { getUrl } from "./api";

export interface Shard {
  id: number;
  role: string;
  leader: number | null;
  applied: number;
  lag: number;
  read_only?: boolean;
}

export interface Health {
  status: "ok" | "starting" | "draining" | "cut_off";
  reason?: string;
  degraded?: string;
  time_warning?: { message: string };
  unavailable_shards?: number[];
  node?: string;
  shards?: Shard[];
}

/** Also succeeds for a node that is not ready, which sends the same fields with status 503. */
export function getHealth(signal: AbortSignal): Promise<Health> {
  return getUrl("../v1/health", { signal, timeoutMs: 8000, isResult: (text) => text.includes('"api_version"') });
}
