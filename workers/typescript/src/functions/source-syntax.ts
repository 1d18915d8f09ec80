// Finds the functions, brackets and names in the application's source text, without a parser.
import { readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { fileURLToPath } from "node:url";
import { attempt } from "../errors.js";

export const MAX_CACHED = 1_000;
const LITERAL = /\/\/.*|\/\*[^]*?\*\/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\[^])*`/g;
export const VARIABLES = /\b(?:const|let|var|using(?= +[\w$]+\s*(?:=|of\b)))\s*([\w$]+|\{[^}]*\}|\[[^\]]*\])/;
const NEXT_VARIABLE = /^,\s*(?=[{[]|[\w$]+\s*[=,;:}\n])/;
export const KEYWORD =
  /^(?:if|for|while|switch|catch|return|throw|await|async|function|typeof|void|new|of|in|else|case|yield|null|true|false|\d.*)$/;
const PREFIX_KEYWORD = /^(?:const|let|var|delete|do|instanceof)$/;
/** The rest of `(cart as Cart).items`. */
const STRIPPED_CAST = /(?<![\w$)\]])\(([\w$.#]+) {2,}\)(?=[.[])/g;
/** The gap in `ctx.step<Cart>(`, `carts![id]` or `counts[id]!++`. */
const STRIPPED_SUFFIX = /((?<![\w$])[\w$]+|\]) +(?=[([]|\+\+|--)/g;

const functions = new Map<string, string>();

/** The code of a file as Node.js runs it, with spaces in place of types. */
export function readSource(file: string): string {
  const source = attempt(() => readFileSync(file.startsWith("file:") ? fileURLToPath(file) : file, "utf8")) ?? "";
  return /\.[cm]?ts$/.test(file) ? (attempt(() => stripTypeScriptTypes(source)) ?? source) : source;
}

/** The text of the function that begins at `FILE:LINE:COLUMN`. It is empty if the file cannot be read. */
export function functionAt(place: string): string {
  let source = functions.get(place);
  if (source !== undefined) return source;
  const [, file = "", line, column] = /^(.*):(\d+):(\d+)$/.exec(place) ?? [];
  const lines = readSource(file).split("\n");
  const rest = lines.slice(Number(line) - 1).join("\n");
  const text = withoutLiterals(rest.slice(Number(column) - 1));
  source = text.slice(0, endOfFunction(text, 0));
  if (functions.size < MAX_CACHED) functions.set(place, source);
  return source;
}

/**
 * Removes comments, the content of strings and the gaps of stripped types, but keeps the lines.
 * The expressions of a template remain, each as `%(…)`. A tag or a nested brace leaves a `@`.
 */
export function withoutLiterals(source: string): string {
  return source
    .replace(LITERAL, (literal, index: number) => {
      if (!literal.startsWith("`")) return literal.replace(/[^\n]+/g, " ");
      const parts = literal.replace(/\$\{([^{}]*)\}|\$\{?|[^\n$]+/g, (part, code?: string) =>
        code === undefined ? (part === "${" ? "@" : " ") : `%(${withoutLiterals(code)})`,
      );
      return /[\w$]/.test(source[index - 1] ?? "") ? `@${parts}` : parts;
    })
    .replace(STRIPPED_CAST, "$1")
    .replace(STRIPPED_SUFFIX, (gap, name: string) => (KEYWORD.test(name) || PREFIX_KEYWORD.test(name) ? gap : name));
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

/** The end of the function or statement that begins at `start`. */
export function endOfFunction(text: string, start: number): number {
  let end = start;
  while (end < text.length && !";,)]}".includes(text[end]!)) {
    const isBody = text[end] === "{";
    end = ("([{".includes(text[end]!) ? closingBracket(text, end) : end) + 1;
    if (isBody) break;
  }
  return end;
}

/** Without a semicolon, the expression includes the lines after it. */
export function endOfExpression(text: string, start: number): number {
  let end = start;
  while (end < text.length && !";,)]}".includes(text[end]!)) {
    end = ("([{".includes(text[end]!) ? closingBracket(text, end) : end) + 1;
  }
  return end;
}

/** The range in which a variable that is declared at this index is visible. */
export function scopeAround(text: string, index: number): [start: number, end: number] {
  let start = index;
  for (let depth = 0; start > 0 && depth >= 0;) {
    start--;
    if (")]}".includes(text[start]!)) depth++;
    else if ("([{".includes(text[start]!)) depth--;
  }
  const end = closingBracket(text, start);
  // The head of a `for` is followed by its body.
  return [start, text[start] === "(" ? endOfFunction(text, end + 1) : end];
}

/** The names in the text, without properties and the keys of objects. */
export function variablesIn(text: string): string[] {
  return text.replace(/([{,]\s*)[\w$]+\s*:/g, "$1").match(/(?<![\w$]|(?<!\.)\.)[\w$]+/g) ?? [];
}

/** Turns `let a = 1, b` into `let a = 1; let b`. In doubt, a declaration ends with its line. */
export function withSingleDeclarations(text: string): string {
  const commas = new Set<number>();
  for (const { index } of text.matchAll(new RegExp(VARIABLES, "g"))) {
    for (let end = index; end < text.length && !";)]}\n".includes(text[end]!); end++) {
      if ("([{".includes(text[end]!)) end = closingBracket(text, end);
      const gap = text[end] === "," && NEXT_VARIABLE.exec(text.slice(end))?.[0];
      if (!gap) continue;
      commas.add(end);
      end += gap.length - 1;
    }
  }
  return text.replace(/,/g, (comma, index: number) => (commas.has(index) ? "; let " : comma));
}

/** The bodies of inline steps are not part of a replay. The arguments after them are. */
export function withoutBodies(text: string): string {
  const start = text.indexOf(".step(");
  if (start < 0) return text;
  const open = start + ".step(".length;
  let end = open;
  for (let commas = 0; end < text.length && text[end] !== ")" && (text[end] !== "," || ++commas < 2); end++) {
    if ("([{".includes(text[end]!)) end = closingBracket(text, end);
  }
  return `${text.slice(0, open)}${withoutBodies(text.slice(end))}`;
}
