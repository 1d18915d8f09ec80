// Compares the generated API types with the node's OpenAPI document. `npm run generate` rewrites them.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import openapiTS, { astToString, type OpenAPI3, type SchemaObject } from "openapi-typescript";
import ts from "typescript";
import { Node } from "./support/node.ts";

const FILE = new URL("../src/gen/openapi.ts", import.meta.url);
const HEADER = `// Generated from the OpenAPI document by \`make generate\`. Do not edit.

import type { Json as Payload } from "../lib/json";

`;

/** Fields that every response has. The document calls them optional, like all fields that hold a protobuf message. */
const ALWAYS_SET = {
  DiffWorkflowResponse: ["from", "to"],
  Explanation: ["summary"],
  GetLimitResponse: ["limit"],
  Limit: ["settings", "usage"],
  ProblemCause: ["problem"],
  UnitMessage: ["summary"],
  Webhook: ["settings"],
};

async function generate({ openapi, info, components }: OpenAPI3) {
  const schemas: Record<string, SchemaObject> = components?.schemas ?? {};
  for (const [name, fields] of Object.entries(ALWAYS_SET)) (schemas[name].required ??= []).push(...fields);
  const declarations = await openapiTS(
    { openapi, info, components: { schemas } },
    {
      rootTypes: true,
      rootTypesNoSchemaPrefix: true,
      // The UI parses payloads with exact numbers.
      transform: (_, { path }) =>
        path === "#/components/schemas/Json" ? ts.factory.createTypeReferenceNode("Payload") : undefined,
    },
  );
  // Without the descriptions, rewording one does not rebuild the UI and the node that embeds it.
  return HEADER + astToString(declarations, { formatOptions: { removeComments: true } });
}

test("the generated API types are up to date", async (context) => {
  const node = await new Node().start();
  context.after(() => node.kill());
  const expected = await generate(await node.client.get<OpenAPI3>("openapi.json"));
  if (process.env.UPDATE_TYPES) writeFileSync(FILE, expected);
  assert.ok(readFileSync(FILE, "utf8") === expected, "ui/src/gen/openapi.ts is outdated; run `make generate`");
});
