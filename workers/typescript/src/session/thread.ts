// Entry point of the session thread.
import { parentPort, workerData } from "node:worker_threads";
import type { Command, SessionConfig } from "./messages.js";
import { Session } from "./session.js";

const session = new Session(workerData as SessionConfig, (event) => parentPort?.postMessage(event));
parentPort?.on("message", (message: Command | Command[]) => {
  for (const command of Array.isArray(message) ? message : [message]) session.handle(command);
});
