// Rough answers from the source text of the application's code, which is all that JavaScript reveals of a closure.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { attempt } from "../errors.js";

const MAX_CACHED = 1_000;
const LITERAL = /\/\/.*|\/\*[^]*?\*\/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\[^])*`/g;
const NAME = /[\w$]+/g;
const VARIABLES = /\b(?:const|let|var)\s*([\w$]+|\{[^}]*\}|\[[^\]]*\])/;
const PARAMETERS = /([\w$]+|\([^()]*\))\s*=>|\b(?:function[\s\w$]*|catch\s*)(\([^()]*\))/;
const DECLARATION = new RegExp(`${VARIABLES.source}|${PARAMETERS.source}`, "g");
const PLACE = String.raw`(?<![\w$.])([\w$]+)(?:\.#?[\w$]+|\[[^\]]*\])*`;
const MUTATORS = "push|pop|shift|unshift|splice|sort|add|set|delete|clear";
const WRITE = new RegExp(
  String.raw`${PLACE}(?:\s*(?:[-+*/%]|\|\|?|&&?|\?\?)?=(?![=>])|\+\+|--|\.(?:${MUTATORS})\()|` +
    String.raw`(?:\+\+|--|\bdelete |\bObject\.assign\()([\w$]+)`,
  "g",
);

const cache = new Map<string, boolean>();
const functions = new Map<string, string>();

/** True if this code assigns to a variable that it does not declare, or changes the object in one. */
export function writesOuterVariable(code: unknown): boolean {
  const source = attempt(() => String(code)) ?? "";
  let writes = cache.get(source);
  if (writes === undefined) {
    const text = withoutBodies(withoutLiterals(source));
    const declared = new Set([...text.matchAll(DECLARATION)].flatMap(([, ...parts]) => parts.join().match(NAME) ?? []));
    const targets = [...text.replace(DECLARATION, ";").matchAll(WRITE)];
    writes = targets.some(([, before, after]) => !declared.has((before ?? after)!));
    if (cache.size < MAX_CACHED) cache.set(source, writes);
  }
  return writes;
}

export function readSource(file: string): string {
  return attempt(() => readFileSync(file.startsWith("file:") ? fileURLToPath(file) : file, "utf8")) ?? "";
}

/** The text of the function that begins at `FILE:LINE:COLUMN`. It is empty if the file cannot be read. */
export function functionAt(place: string): string {
  let source = functions.get(place);
  if (source !== undefined) return source;
  const [, file = "", line, column] = /^(.*):(\d+):(\d+)$/.exec(place) ?? [];
  const lines = readSource(file).split("\n");
  const rest = lines.slice(Number(line) - 1).join("\n");
  const text = withoutLiterals(rest.slice(Number(column) - 1));
  let end = 0;
  while (end < text.length && !";,)]}".includes(text[end]!)) {
    const isBody = text[end] === "{";
    end = ("([{".includes(text[end]!) ? closingBracket(text, end) : end) + 1;
    if (isBody) break;
  }
  source = text.slice(0, end);
  if (functions.size < MAX_CACHED) functions.set(place, source);
  return source;
}

/** Removes comments and the content of strings, but keeps the lines. */
export function withoutLiterals(source: string): string {
  return source.replace(LITERAL, (literal) => literal.replace(/[^\n]+/g, " "));
}

/** The index of the bracket that closes the one at `start`. */
export function closingBracket(text: string, start: number): number {
  let depth = 0;
  for (let index = start; index < text.length; index++) {
    if ("([{".includes(text[index]!)) depth++;
    else if (")]}".includes(text[index]!) && --depth === 0) return index;
  }
  return text.length;
}

/** The bodies of inline steps are not part of a replay. */
function withoutBodies(text: string): string {
  const start = text.indexOf(".step(");
  if (start < 0) return text;
  const open = start + ".step".length;
  return `${text.slice(0, open + 1)}${withoutBodies(text.slice(closingBracket(text, open)))}`;
}
