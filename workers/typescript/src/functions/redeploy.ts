// Recognises a generated document that says the same as the registered one, although its hash differs.
import { isDeepStrictEqual } from "node:util";
import { attempt } from "../errors.js";
import { DOCUMENT_SEPARATOR, NAMED_SCHEMAS, type Section } from "./document.js";

const ANNOTATIONS = ["title", "description", "examples", "$comment", "deprecated", "readOnly", "writeOnly"];
/** Keywords whose values are data, not schemas. */
const DATA = ["const", "enum", "default"];

/** True if a document in the registered source differs only in annotations, or in what tasks and signals may add. */
export function isEquivalent(document: Section, registeredSource: string): boolean {
  return registeredSource.split(DOCUMENT_SEPARATOR).some((text) => {
    const registered = attempt(() => JSON.parse(text) as Section);
    return !!registered && isDeepStrictEqual(essence(document, registered), essence(registered, registered));
  });
}

function essence(document: Section, registered: Section): Section {
  const contract = (own: unknown, known?: unknown): Section => ({
    ...(own as Section),
    input: schemaEssence(member(own, "input"), member(known, "input")),
    output: schemaEssence(member(own, "output"), member(known, "output")),
  });
  // The node refuses an undeclared property in the input of a workflow, so a new one there needs a new version.
  return {
    ...contract(document),
    functions: mapValues(document.functions, (own) => contract(own)),
    tasks: mapValues(document.tasks, (own, name) => contract(own, member(registered.tasks, name))),
    signals: mapValues(document.signals, (own, name) => schemaEssence(own, member(registered.signals, name))),
  };
}

/** Removes the annotations, and the optional properties that the `known` schema lacks but lets pass. */
function schemaEssence(schema: unknown, known?: unknown): unknown {
  if (Array.isArray(schema)) return schema.map((item, index) => schemaEssence(item, member(known, index)));
  if (typeof schema !== "object" || !schema) return schema;
  const isOpen = member(known, "properties") !== undefined && member(known, "additionalProperties") === undefined;
  const result: Section = {};
  for (const [keyword, value] of Object.entries(schema)) {
    const other = member(known, keyword);
    if (ANNOTATIONS.includes(keyword)) continue;
    if (!NAMED_SCHEMAS.includes(keyword))
      result[keyword] = DATA.includes(keyword) ? value : schemaEssence(value, other);
    else {
      // A new property that is required still shows in `required`.
      const isKept = ([name]: [string, unknown]): boolean =>
        keyword !== "properties" || !isOpen || !!member(other, name);
      const kept = Object.fromEntries(Object.entries(value as Section).filter(isKept));
      result[keyword] = mapValues(kept, (inner, name) => schemaEssence(inner, member(other, name)));
    }
  }
  return result;
}

function member(value: unknown, key: string | number): unknown {
  return (value as Section | null | undefined)?.[key];
}

function mapValues(section: unknown, convert: (value: unknown, name: string) => unknown): Section {
  return Object.fromEntries(Object.entries(section ?? {}).map(([name, value]) => [name, convert(value, name)]));
}
