#!/usr/bin/env node
// The orbit-types command.
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { messageOf } from "../errors.js";

const USAGE = `Usage: orbit-types FILE... [--out FILE]

Writes TypeScript types for the task inputs and outputs in workflow documents, which are YAML or JSON.
Without --out, it writes to standard output.`;

async function main(): Promise<void> {
  const options = { out: { type: "string", short: "o" }, help: { type: "boolean", short: "h" } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (values.help) return console.log(USAGE);
  if (positionals.length === 0) throw new Error(`name at least one workflow document\n\n${USAGE}`);
  const { generate } = await import("./generate.js").catch((cause: NodeJS.ErrnoException) => {
    if (cause.code !== "MODULE_NOT_FOUND") throw cause;
    throw new Error("a dependency is missing; run: npm install --save-dev json-schema-to-typescript yaml", { cause });
  });
  const types = await generate(positionals.map((name) => ({ name, text: readFileSync(name, "utf8") })));
  if (values.out) writeFileSync(values.out, types);
  else process.stdout.write(types);
}

main().catch((error: unknown) => {
  console.error(`orbit-types: ${messageOf(error)}`);
  process.exitCode = 1;
});
