import { readFileSync, writeFileSync } from "node:fs";
import { messageOf } from "../errors.js";

/** Reads the stored session id. Creates the file, so that an unwritable path fails at start-up. */
export function loadSessionId(path: string): string | undefined {
  let id: string;
  try {
    id = readFileSync(path, { encoding: "utf8", flag: "a+" }).trim();
  } catch (cause) {
    throw new Error(`cannot open the session file: ${messageOf(cause)}`, { cause });
  }
  if (!/^[!-~]{0,200}$/.test(id)) throw new Error(`${path} is not a session file; remove it or choose another path`);
  return id || undefined;
}

/** A failed write only delays redelivery after a crash, so it does not stop the worker. */
export function saveSessionId(path: string, id: string, warn: (message: string) => void): void {
  try {
    writeFileSync(path, id);
  } catch (error) {
    warn(`cannot write the session file: ${messageOf(error)}`);
  }
}
