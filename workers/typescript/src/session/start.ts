// Starts the session: in its own thread or, if the file for that is not at hand, in the application's.
import { join } from "node:path";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { isBundled } from "../sdk-location.js";
import type { Command, SessionConfig } from "./messages.js";
import { Session } from "./session.js";

/** It emits each event of the session as a `message`. */
export interface SessionPort {
  postMessage(message: Command | Command[]): void;
  terminate(): Promise<unknown>;
}

export function startSession(config: SessionConfig): SessionPort {
  if (!isBundled) return new Worker(join(__dirname, "thread.js"), { workerData: config, execArgv: [] });
  const { port1, port2 } = new MessageChannel();
  // Only another thread could notice a turn that never ends.
  const session = serveSession({ ...config, watchdog: undefined }, port2);
  const terminate = (): Promise<void> => {
    session.close();
    port1.close();
    return Promise.resolve();
  };
  return Object.assign(port1, { terminate });
}

export function serveSession(config: SessionConfig, port: MessagePort): Session {
  const session = new Session(config, (event) => port.postMessage(event));
  port.on("message", (message: Command | Command[]) => {
    for (const command of Array.isArray(message) ? message : [message]) session.handle(command);
  });
  return session;
}
