// Entry point of the session thread.
import { parentPort, workerData } from "node:worker_threads";
import type { SessionConfig } from "./messages.js";
import { serveSession } from "./start.js";

serveSession(workerData as SessionConfig, parentPort!);
