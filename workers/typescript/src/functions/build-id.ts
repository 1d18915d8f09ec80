// Identifies the worker's code. A needless difference costs only a longer replay.
import { createHash, randomUUID } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { hash } from "./spec.js";

const DIGITS = 16;
const MAX_ENTRIES = 20_000;
const SOURCE = /\.[cm]?[jt]sx?$|^(package(-lock)?\.json|pnpm-lock\.yaml|yarn\.lock)$/;
const digests = new Map<string, string>();

/** Hashes `ORBIT_BUILD_ID` and the results of `codeDigest`. */
export function buildId(codeDigests: readonly string[]): string {
  return hash([process.env.ORBIT_BUILD_ID, ...[...codeDigests].sort()].join()).slice(0, DIGITS);
}

/** Hashes a handler's text and the package around its file. The result is random if that cannot be read. */
export function codeDigest(handler: string, file = ""): string {
  const path = file.startsWith("file:") ? fileURLToPath(file) : file;
  if (!isAbsolute(path)) return randomUUID();
  const root = packageAround(path) ?? dirname(path);
  if (!digests.has(root)) digests.set(root, digestSources(root) ?? randomUUID());
  return hash(`${digests.get(root)}${handler}`);
}

/** A hidden folder, such as that of a bundle, is a root of its own, because `digestSources` skips it. */
function packageAround(path: string): string | undefined {
  const folder = dirname(path);
  if (basename(folder).startsWith(".") || existsSync(join(folder, "package.json"))) return folder;
  return folder === path ? undefined : packageAround(folder);
}

function digestSources(root: string): string | undefined {
  const [digest, folders] = [createHash("sha256"), [""]];
  let count = 0;
  try {
    for (const folder of folders) {
      const entries = readdirSync(join(root, folder), { withFileTypes: true });
      if ((count += entries.length) > MAX_ENTRIES) return undefined;
      for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
        const path = join(folder, entry.name);
        if (entry.name.startsWith(".") || entry.name === "node_modules") continue;
        if (entry.isDirectory()) folders.push(path);
        else if (SOURCE.test(entry.name)) digest.update(path).update(readFileSync(join(root, path)));
      }
    }
  } catch {
    return undefined;
  }
  return digest.digest("hex");
}
