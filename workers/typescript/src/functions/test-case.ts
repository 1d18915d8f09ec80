// Runs a case of `orbit test` from a test of the application.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, parse, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { stringify } from "../json.js";

/** A case with the fields that it has in a `.test.yaml` file. */
export interface TestCase {
  name?: string;
  /** Defaults to the function that is named like the module, or else the first. */
  workflow?: string;
  input?: unknown;
  /** Outcomes by task name. An inline step is the task `FUNCTION.STEP`. */
  mocks?: Record<string, unknown>;
  expect?: Record<string, unknown>;
  [field: string]: unknown;
}

export interface TestCaseOptions {
  /** Defaults to `ORBIT_BIN`, or else `orbit` on the PATH. */
  binary?: string;
  /** Flags for the process that loads the module, such as `["--import", "tsx"]`. */
  nodeArgs?: readonly string[];
}

/** Runs a case against the functions of a module, in simulated time. Rejects with Orbit's report if it fails. */
export async function runCase(module: string | URL, testCase: TestCase, options: TestCaseOptions = {}): Promise<void> {
  const { binary = process.env.ORBIT_BIN || "orbit", nodeArgs = [] } = options;
  const path = String(module).startsWith("file:") ? fileURLToPath(module) : resolve(String(module));
  const { name } = parse(path);
  const worker = [process.execPath, ...nodeArgs, join(__dirname, "cli.js"), "test", path].map(quote).join(" ");
  const directory = await mkdtemp(join(tmpdir(), "orbit-"));
  try {
    const file = join(directory, `${name}.test.yaml`);
    await writeFile(file, stringify([{ name, ...testCase }]));
    const child = spawn(binary, ["test", file, "--worker", worker], { stdio: ["ignore", "pipe", "pipe"] });
    await once(child, "spawn").catch((cause: unknown) => {
      throw new Error(`cannot run ${binary}; put orbit on the PATH, or set ORBIT_BIN to its path`, { cause });
    });
    const [report, log] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    if (child.exitCode !== 0) throw new Error(`orbit test failed:\n${report}${log}`);
    process.stderr.write(log);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function quote(word: string): string {
  return `'${word.replaceAll("'", `'"'"'`)}'`;
}
