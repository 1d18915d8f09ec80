import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "./options.js";

/** The bearer token, from a string, a function or a file. */
export class TokenSource {
  #lastFromFile?: string;

  constructor(private readonly options: Pick<ConnectionOptions, "token" | "tokenFile">) {}

  /** Throws if a string or file is unusable. A function is not called. */
  check(): void {
    const { token, tokenFile } = this.options;
    if (tokenFile) this.#readFile(tokenFile);
    else if (typeof token === "string") checkToken(token);
  }

  async read(): Promise<string | undefined> {
    const { token, tokenFile } = this.options;
    if (tokenFile) return this.#readFile(tokenFile);
    if (token === undefined) return undefined;
    return checkToken(typeof token === "function" ? await token() : token);
  }

  #readFile(path: string): string {
    try {
      this.#lastFromFile = checkToken(readFileSync(path, "utf8").split("\n")[0]);
    } catch (error) {
      // The file can be missing or empty while it is rotated.
      if (this.#lastFromFile === undefined) throw error;
    }
    return this.#lastFromFile;
  }
}

/** Returns the trimmed token. gRPC's own error would quote an invalid one. */
export function checkToken(token: unknown): string {
  if (typeof token === "string" && /^[!-~]+$/.test(token.trim())) return token.trim();
  throw new TypeError("the token must be non-empty printable ASCII without spaces");
}
