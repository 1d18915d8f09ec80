// The file that `orbit replay` reads.

import type { Annotation } from "../../../lib/schemas";

interface Source {
  id: string;
  run: number;
  version: string;
  /** Reads a normalised document, as JSON. */
  readDefinition: (version: string) => Promise<string>;
  readPage: (from: number) => Promise<string>;
}

/** Joins the pages of a history. Events are copied as text, which keeps their numbers and the order of their keys. */
export async function exportHistory(source: Source): Promise<BlobPart[]> {
  const { id, run, readPage } = source;
  const parts: BlobPart[] = [];
  let from: number | undefined = 1;
  let annotations: Annotation[] = [];
  while (from) {
    const { events, next, ...page } = splitPage(await readPage(from));
    // The browser can move blobs to disk, and a history can have 256 MiB.
    if (events) parts.push(new Blob([parts.length ? "," : "", events]));
    annotations = page.annotations ?? [];
    from = next;
  }
  const definitions = await definitionMembers(source, annotations);
  return [`{"execution_id":${JSON.stringify(id)},"run":${run},"events":[`, ...parts, `],${definitions}}\n`];
}

/** The definition that the run began on, and any annotations with the definitions that it migrated to. */
async function definitionMembers({ version, readDefinition }: Source, annotations: Annotation[]): Promise<string> {
  const used = annotations.flatMap((fact) =>
    fact.type === "migration" && fact.seq ? [fact.from_version, fact.version] : [],
  );
  const [first, ...later] = await Promise.all([...new Set([...used, version])].map(readDefinition));
  const members = [`"definition":${first}`];
  if (annotations.length) members.push(`"annotations":${JSON.stringify(annotations)}`);
  if (later.length) members.push(`"definitions":[${later.join()}]`);
  return members.join();
}

function splitPage(page: string): { events: string; next?: number; annotations?: Annotation[] } {
  const opening = /"events"\s*:\s*\[/.exec(page);
  if (!opening) return { ...JSON.parse(page), events: "" };
  const start = opening.index + opening[0].length;
  const end = closingBracket(page, start);
  return { ...JSON.parse(page.slice(0, start) + page.slice(end)), events: page.slice(start, end).trim() };
}

function closingBracket(text: string, start: number): number {
  let depth = 1;
  let inString = false;
  for (let index = start; index < text.length; index++) {
    const character = text[index];
    if (character === "\\") index++;
    else if (character === '"') inString = !inString;
    else if (!inString && character === "[") depth++;
    else if (!inString && character === "]" && --depth === 0) return index;
  }
  throw new Error("A page of the history is incomplete. Try again.");
}
