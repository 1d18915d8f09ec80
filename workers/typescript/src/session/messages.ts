// Messages between the application's thread and the session thread.
import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";
import type { ConnectionOptions } from "../options.js";
import type { Outcome } from "../outcome.js";

export interface SessionConfig {
  addresses: string[];
  connection: ConnectionOptions;
  id: string;
  slots: number;
  sessionFile?: string;
  contracts: { taskName: string; contractVersion: string }[];
}

export type Command =
  | { type: "result"; token: string; outcome: Outcome }
  | { type: "heartbeat"; token: string; details?: Uint8Array }
  | { type: "stop"; graceMs: number };

export type SessionEvent =
  | { type: "task"; task: Task }
  | { type: "cancel"; token: string; reason: string }
  | { type: "log"; level: "info" | "warn"; message: string }
  | { type: "connected"; address: string; reconnect: boolean }
  | { type: "refused"; code: string; message: string }
  | { type: "stopped" };

export type Emit = (event: SessionEvent) => void;
