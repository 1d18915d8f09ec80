#!/usr/bin/env node
// The orbit-functions command.
import { readFileSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { Client } from "../client.js";
import { messageOf } from "../errors.js";
import { containUncaughtErrors } from "../scope.js";
import { check } from "./check.js";
import type { FunctionDefinition } from "./definition.js";
import { sourceOf } from "./document.js";
import { installGuards } from "./guards.js";
import { inspection } from "./inspection.js";
import { serveTests } from "./test-worker.js";

const USAGE = `Usage: orbit-functions export MODULE
       orbit-functions check MODULE [OPTIONS]
       orbit-functions test MODULE

export prints the workflow documents of the durable functions that a module defines.
check replays their open executions against that code, and exits with 1 if one is incompatible.
test runs that code for Orbit: orbit test CASES --worker "orbit-functions test MODULE".
The module is loaded, but its workers do not run and its clients send nothing.

  --addresses HOST:PORT,...  gRPC addresses; defaults to ORBIT_ADDRESSES, or else 127.0.0.1:7401
  --token-file FILE          Bearer token; defaults to the value of ORBIT_TOKEN
  --tls                      Use TLS, which the next three options imply
  --ca FILE, --client-cert FILE, --client-key FILE`;

const NEEDS_COMPILER = ["ERR_UNKNOWN_FILE_EXTENSION", "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX"];
const TEXT = { type: "string" } as const;
const CONNECTION = { addresses: TEXT, "token-file": TEXT, ca: TEXT, "client-cert": TEXT, "client-key": TEXT };

const print: typeof printToFile =
  process.stdout instanceof Socket ? process.stdout.write.bind(process.stdout) : printToFile;

/** The stream of a file would follow the descriptor that `divertOutput` sets. */
function printToFile(text: string, onWritten?: () => void): void {
  writeFileSync(1, text);
  onWritten?.();
}

/** Sends the module's output to standard error. Some loggers write to the descriptor of the stream. */
function divertOutput(): void {
  Object.assign(process.stdout, { write: process.stderr.write.bind(process.stderr), fd: process.stderr.fd });
}

function explainLoadError(cause: unknown): never {
  if (!NEEDS_COMPILER.includes((cause as { code?: string } | null)?.code ?? "")) throw cause;
  const fix = 'name the compiled file, or set NODE_OPTIONS="--import tsx"';
  throw new Error(`${messageOf(cause)}; ${fix}`, { cause });
}

function connect(flags: { [Name in keyof typeof CONNECTION]?: string } & { tls?: boolean }): Client {
  const files = [flags.ca, flags["client-cert"], flags["client-key"]];
  const [ca, cert, key] = files.map((file) => file && readFileSync(file));
  const tls = flags.tls || files.some(Boolean) ? { ca, cert, key } : undefined;
  const tokenFile = flags["token-file"];
  const token = tokenFile ? undefined : process.env.ORBIT_TOKEN || undefined;
  return new Client(flags.addresses ?? process.env.ORBIT_ADDRESSES ?? "127.0.0.1:7401", { tls, token, tokenFile });
}

async function load(path: string): Promise<Map<string, FunctionDefinition>> {
  const [functions, halted] = [new Map<string, FunctionDefinition>(), Promise.withResolvers<void>()];
  inspection.current = { functions, halt: () => new Promise(() => halted.resolve()) };
  divertOutput();
  installGuards();
  containUncaughtErrors();
  await Promise.race([import(pathToFileURL(path).href).catch(explainLoadError), halted.promise]);
  if (functions.size > 0) return functions;
  throw new Error(`${path} defines no function; call worker.function when it loads, before any request`);
}

async function printVerdicts(client: Client, path: string): Promise<number> {
  const counts = { compatible: 0, incompatible: 0, unchecked: 0 };
  for await (const { executionId, status, reason } of check(client, await load(path))) {
    counts[status]++;
    if (reason) print(`${executionId}: ${status}: ${reason}\n`);
  }
  print(`${counts.compatible} compatible, ${counts.incompatible} incompatible, ${counts.unchecked} unchecked\n`);
  return counts.incompatible > 0 ? 1 : 0;
}

async function main(): Promise<number> {
  const options = { ...CONNECTION, tls: { type: "boolean" }, help: { type: "boolean", short: "h" } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const [command, path = ""] = positionals.length === 2 ? positionals : [];
  if (values.help) console.log(USAGE);
  else if (command === "export") print(sourceOf((await load(path)).values()));
  else if (command === "test") await serveTests(await load(path), print);
  // Only a client that exists before the module is loaded can send requests.
  else if (command === "check") return printVerdicts(connect(values), path);
  else throw new Error(`name a command and one module\n\n${USAGE}`);
  return 0;
}

// A module that never finishes loading must not look like a passed check.
process.exitCode = 2;
void main()
  .catch((error: unknown) => {
    console.error(`orbit-functions: ${messageOf(error)}`);
    return 2;
  })
  // The module may have opened connections, which would keep the process alive.
  .then((code) => print("", () => process.exit(code)));
