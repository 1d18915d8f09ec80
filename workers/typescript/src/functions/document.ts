// Generates the workflow document of a function.
import type { StandardJSONSchemaV1 } from "@standard-schema/spec";
import { attempt } from "../errors.js";
import type { Schema } from "../schema.js";
import { type FunctionDefinition, httpTask, type TargetRef } from "./definition.js";
import { generatedPaths, type Path, valueAt, withShiftedClock } from "./generated-values.js";

export type Section = Record<string, unknown>;

export const DOCUMENT_SEPARATOR = "\n---\n";
/** The keywords of JSON Schema whose values map names to schemas. */
export const NAMED_SCHEMAS = ["properties", "patternProperties", "dependentSchemas", "$defs", "definitions"];

/** The documents of these functions and of those that they call, children first, as one YAML source. */
export function sourceOf(definitions: Iterable<FunctionDefinition>): string {
  const ordered = new Set<FunctionDefinition>();
  const visit = (definition: FunctionDefinition): void => {
    if (definition?.kind !== "function") throw new TypeError("pass a YAML text or the result of worker.function");
    if (ordered.has(definition)) return;
    for (const used of definition.uses ?? []) if ("kind" in used && used.kind === "function") visit(used);
    ordered.add(definition);
  };
  for (const definition of definitions) visit(definition);
  return (
    [...ordered].map((definition) => JSON.stringify(documentOf(definition), null, 2)).join(DOCUMENT_SEPARATOR) + "\n"
  );
}

function documentOf(definition: FunctionDefinition): Section {
  const { name, version, attributes, expectedFailures } = definition;
  const [input, output] = [jsonSchema(definition.input), jsonSchema(definition.output, "output")];
  const lists = dependenciesOf(definition);
  // Sorting keeps the order of `uses` out of the definition's hash.
  const uses = Object.fromEntries(Object.entries(lists).map(([list, section]) => [list, Object.keys(section).sort()]));
  return {
    name,
    version,
    // Older nodes refuse these fields.
    ...(definition.stableKeys && { stable_keys: true }),
    ...(definition.retainOpenItems && { retain_open_items: true }),
    ...(expectedFailures?.length && { expected_failures: [...new Set(expectedFailures)].sort() }),
    attributes,
    // Without a schema, a workflow accepts only objects.
    input: input ?? true,
    output,
    tasks: { ...lists.tasks, [httpTask.name]: undefined },
    workflows: lists.workflows,
    signals: { ...lists.signals, ...lists.keyed_signals },
    functions: { [name]: { version, input, output, uses } },
    steps: [{ id: "main", function: name, input: "${input}" }],
    result: "${steps.main.output}",
  };
}

type List = "tasks" | "workflows" | "signals" | "keyed_signals" | "sends";

function dependenciesOf(definition: FunctionDefinition): Record<List, Section> {
  const lists: Record<List, Section> = { tasks: {}, workflows: {}, signals: {}, keyed_signals: {}, sends: {} };
  for (const used of definition.uses ?? []) {
    const declare = (section: Section, contract: unknown): void => {
      if (Object.hasOwn(section, used.name) && JSON.stringify(section[used.name]) !== JSON.stringify(contract)) {
        throw new TypeError(`function ${definition.name} uses two different contracts of ${used.name}`);
      }
      section[used.name] = contract;
    };
    if (!("kind" in used) || used.kind === "task") {
      const { version, input, output } = used as TargetRef;
      declare(lists.tasks, { version, input: jsonSchema(input), output: jsonSchema(output) });
    } else if (used.kind === "signal") {
      declare(used.keyed ? lists.keyed_signals : lists.signals, jsonSchema(used.payload) ?? {});
    } else if (used.kind === "send") declare(lists.sends, {});
    else declare(lists.workflows, { version: used.version });
  }
  return lists;
}

/** Undefined unless the validator implements Standard JSON Schema and can express this type. */
function jsonSchema(schema: Schema<unknown> | undefined, side: "input" | "output" = "input"): Section | undefined {
  const converter = (schema as StandardJSONSchemaV1 | undefined)?.["~standard"].jsonSchema;
  if (!converter) return undefined;
  const convert = (): Section | undefined => attempt(() => converter[side]({ target: "draft-2020-12" }));
  const startMs = Date.now();
  const section = convert();
  // The node would give one generated default to all executions, and the next process would export another.
  for (const path of generatedPaths(section, withShiftedClock(convert), startMs)) {
    const end = defaultIndex(path);
    if (end >= 0) delete (valueAt(section, path.slice(0, end)) as Section).default;
  }
  return section;
}

/** The position of the keyword `default` in a path through a schema, or -1. A property can have that name too. */
function defaultIndex(path: Path): number {
  for (let index = 0; index < path.length; index += NAMED_SCHEMAS.includes(String(path[index])) ? 2 : 1) {
    if (path[index] === "default") return index;
  }
  return -1;
}
