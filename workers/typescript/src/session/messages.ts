// Messages between the application's thread and the session thread.
import type { ActivationTask, UpdateRequest, UpdateResponse } from "../functions/protocol.js";
import type { Task } from "../gen/orbit/worker/v1/worker_pb.js";
import type { ConnectionOptions } from "../options.js";
import type { Outcome } from "../outcome.js";
import type { CancelReason } from "../task.js";
import type { WatchdogConfig } from "./watchdog.js";

export interface SessionConfig {
  addresses: string[];
  connection: ConnectionOptions & { token?: string };
  /** The token comes from a function on the application's thread. */
  remoteToken: boolean;
  id: string;
  slots: number;
  sessionFile?: string;
  watchdog?: WatchdogConfig;
  contracts: { taskName: string; contractVersion: string }[];
}

export interface TokenReply {
  type: "token";
  id: number;
  token?: string;
  error?: string;
}

export type Command =
  | TokenReply
  | { type: "result"; token: string; outcome: Outcome }
  | { type: "heartbeat"; token: string; details?: Uint8Array }
  | { type: "update"; request: UpdateRequest }
  | { type: "occupy"; token: string; slots: number }
  | { type: "extraOffers"; slots: number }
  | { type: "release"; token: string }
  | { type: "stop"; graceMs: number };

export type SessionEvent =
  | { type: "task"; task: Task }
  | { type: "functions"; activations: ActivationTask[]; responses: UpdateResponse[] }
  | { type: "cancel"; token: string; reason: CancelReason }
  | { type: "token"; id: number }
  | { type: "log"; level: "info" | "warn"; message: string }
  | { type: "connected"; address: string; reconnect: boolean }
  | { type: "refused"; code: string; message: string }
  | { type: "stopped" };

export type Emit = (event: SessionEvent) => void;
