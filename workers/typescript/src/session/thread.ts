// Entry point of the session thread.
import { parentPort, workerData } from "node:worker_threads";
import type { Command, SessionConfig } from "./messages.js";
import { Session } from "./session.js";

const session = new Session(workerData as SessionConfig, (event) => parentPort?.postMessage(event));
parentPort?.on("message", (command: Command) => session.handle(command));
