// Rough answers from the source text of the application's code, which is all that JavaScript reveals of a closure.
import { readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { fileURLToPath } from "node:url";
import { attempt } from "../errors.js";

const MAX_CACHED = 1_000;
const LOOKBEHIND_CHARS = 200;
const LITERAL = /\/\/.*|\/\*[^]*?\*\/|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\[^])*`/g;
const NAME = /[\w$]+/g;
const VARIABLES = /\b(?:const|let|var|using(?= +[\w$]+\s*(?:=|of\b)))\s*([\w$]+|\{[^}]*\}|\[[^\]]*\])/;
const NEXT_VARIABLE = /^,\s*(?=[{[]|[\w$]+\s*[=,;:}\n])/;
const PARAMETERS = /([\w$]+|\([^()]*\))\s*=>|\b(?:function[\s\w$]*|catch\s*)(\([^()]*\))/;
const DECLARATION = new RegExp(`${VARIABLES.source}|${PARAMETERS.source}`, "g");
const PLACE = String.raw`(?<![\w$.])([\w$]+)(?:\.#?[\w$]+|\[[^\]]*\])*`;
const MUTATORS = "push|pop|shift|unshift|splice|sort|add|set|delete|clear|getOrInsert|getOrInsertComputed";
const WRITE = new RegExp(
  String.raw`${PLACE}(?:\s*(?:[-+*/%]|\|\|?|&&?|\?\?)?=(?![=>])|\+\+|--|\.(?:${MUTATORS})\()|` +
    String.raw`(?:\+\+|--|\bdelete |\bObject\.assign\()([\w$]+)`,
  "g",
);
const CALL = new RegExp(String.raw`(\b(?:new|function)\s+)?(${PLACE})\s*\(`, "g");
const ALIAS = new RegExp(String.raw`${VARIABLES.source}\s*(?:=|\bof\b)\s*(?:await\s+)?([\w$]+)(?![\w$(])`, "g");
const CALLBACK = /\.then\(\s*([\w$]+)[\w$.]*\s*[,)]/g;
const OWN_PARAMETERS = /^\s*(?:async\b\s*)?(?:function\b)?[\s*]*([\w$]+\s*=>|[\w$]*\s*\([^()]*\))/;
const CONTEXT = /([\w$.#]+)\.(?:step|waitForSignal|receiveSignal|sleep|sleepUntil|scope|race|repeat)\(/g;
const CONTEXT_OR_LOGGER = /(?:^|\.#?)(?:(?:ctx|context)\.[\w$]+|log(?:ger)?(?:\.(?:debug|info|warn|error))?)$/;
const KEYWORD =
  /^(?:if|for|while|switch|catch|return|throw|await|async|function|typeof|void|new|of|in|else|case|yield|null|true|false|\d.*)$/;
const PREFIX_KEYWORD = /^(?:const|let|var|delete|do|instanceof)$/;
/** The rest of `(cart as Cart).items`. */
const STRIPPED_CAST = /(?<![\w$)\]])\(([\w$.#]+) {2,}\)(?=[.[])/g;
/** The gap in `ctx.step<Cart>(`, `carts![id]` or `counts[id]!++`. */
const STRIPPED_SUFFIX = /((?<![\w$])[\w$]+|\]) +(?=[([]|\+\+|--)/g;
const READERS = /^(?:map|flatMap|filter|slice|find|some|every|reduce|includes|has|join|keys|values|entries)$/;
const WAIT = new RegExp(
  String.raw`(?:${VARIABLES.source}\s*=\s*)?(?:await\s+)?[\w$.#]+\.(?:waitForSignal|receiveSignal|race)\(`,
  "g",
);
const ENDLESS_LOOP = /\bfor\s*\(\s*;\s*;\s*\)|\bwhile\s*\(true\)/;
const STATEMENT_START = /(?:^|[;{})]|\b(?:else|void))\s*(?:await\s+)?$/;
const RESUMPTION = /\bawait\b|\.then\(/g;
const AWAITED_SIGNAL = /^await\s+[\w$.#]+\.(?:waitForSignal|receiveSignal|race|scope|repeat|all|any)\(/;
const CONSTANT = /^\s*(?:void\b[^]*|undefined|null|true|false|-?\d[\w.]*)?\s*$/;

/** A call of a function or method that the code does not own. */
interface OuterCall {
  name: string;
  isMethod: boolean;
  /** Its result is not used, so it is made for its effect. */
  isStatement: boolean;
  isAwaited: boolean;
  /** An argument is a local variable or the result of an `await`, and so may be a signal. */
  getsValue: boolean;
  /** An argument is the context, so it is made for its steps. */
  getsContext?: boolean;
  /** It is in a turn that may have brought a signal. */
  followsWait?: boolean;
}

interface Analysis {
  /** The code assigns to a variable that it does not declare, or changes the array, set or map in one. */
  writes: boolean;
  /** It does so through a parameter, or through a variable that refers to an outer object. */
  writesAlias: boolean;
  /** It does so in a turn that may have brought a signal. */
  writesAfterWait: boolean;
  /** It calls the context, or passes it on. */
  usesContext: boolean;
  calls: OuterCall[];
}

const analyses = { block: new Map<string, Analysis>(), helper: new Map<string, Analysis>() };
const functions = new Map<string, string>();

export function writesOuterVariable(code: unknown): boolean {
  return analyse(code, "block").writes;
}

/** True if this code plainly changes outer state: it writes, or gives a value to an outer object, as in `a.add(x);`. */
export function changesOuterState(code: unknown): boolean {
  const { writes, calls } = analyse(code, "block");
  return writes || calls.some(isStore);
}

/** Like `changesOuterState`, without the changes before the first `await`, or after one that brings no signal. */
export function storesAtOnce(code: unknown): boolean {
  const { writesAfterWait, calls } = analyse(code, "block");
  return writesAfterWait || calls.some((it) => isStore(it) && it.followsWait);
}

const isStore = (it: OuterCall): boolean => it.isMethod && it.isStatement && it.getsValue && !it.isAwaited;

/**
 * False only if this code uses nothing but its own variables, the context, a logger and standard globals. It may also
 * pass the context to a helper, but none of its own values.
 */
export function mayChangeOuterState(code: unknown): boolean {
  const { writes, writesAlias, calls } = analyse(code, "block");
  return writes || writesAlias || calls.some((it) => it.isMethod || it.getsValue || !it.getsContext);
}

/**
 * Like `mayChangeOuterState`, for a helper that requests a step. It may pass its values to further helpers, whose
 * parameters count as outer objects. A text that does not use the context is not that of the running code.
 */
export function helperMayChangeOuterState(text: string): boolean {
  const { writes, writesAlias, usesContext, calls } = analyse(text, "helper");
  const mayChange = (it: OuterCall): boolean => (it.isMethod ? !READERS.test(it.name) : !it.getsContext);
  return !usesContext || writes || writesAlias || calls.some(mayChange);
}

/** The names of the outer functions to which this code passes the context. */
export function contextHelpers(code: unknown, role: "block" | "helper"): string[] {
  return analyse(code, role).calls.flatMap((it) => (it.getsContext && !it.isMethod ? it.name : []));
}

/**
 * True for a listener that has nothing left to do for a signal when it reaches its next wait. It carries no variable
 * over a wait. It either only switches state, as between `pause` and `resume`, or its first signal starts an endless loop.
 */
export function isDoneAtNextWait(source: string, { isFirst }: { isFirst: boolean }): boolean {
  const text = withSingleDeclarations(source);
  const [first, ...laterWaits] = [...text.matchAll(WAIT)].map(({ index }) => index);
  const carriesVariable = (index: number): boolean => {
    const later = new Set(text.slice(index).match(/(?<![\w$]|[^.]\.)[\w$]+/g));
    const declared = [...text.slice(0, index).matchAll(new RegExp(VARIABLES, "g"))];
    return declared.some(([, names]) => names!.match(NAME)?.some((name) => later.has(name)));
  };
  const [next] = laterWaits;
  if (next === undefined || carriesVariable(next)) return false;
  if (isFirst && ENDLESS_LOOP.test(text.slice(first, next)) && !/\b(?:break|return)\b/.test(text)) return true;
  const { writes, writesAlias, calls } = analyse(text, "helper");
  const setsState = writes || writesAlias || calls.length > 0 || /\.(?:publish|setAttributes)\(/.test(text);
  const acts = /\.(?:step|call|start|sendSignal|scope|repeat)\(/.test(text) || calls.some((it) => it.isAwaited);
  return setsState && !acts && !laterWaits.some(carriesVariable);
}

/**
 * Like `mayChangeOuterState`, for a function on the stack of a wait. The caller checks the `helpers` on that stack
 * too. Any other outer function that gets no value is taken to wait or to compute, unless it is called for its effect.
 */
export function branchMayStoreSignal(code: unknown, helpers: string[], role: "block" | "helper" = "helper"): boolean {
  const { writes, writesAlias, calls } = analyse(code, role);
  const mayStore = ({ name, isMethod, getsValue, isStatement, isAwaited }: OuterCall): boolean =>
    !helpers.includes(name) && (isMethod || getsValue || (isStatement && !isAwaited));
  return code === "" || writes || writesAlias || calls.some(mayStore);
}

/** True if the code calls an outer function without the context when it has its signal, as in `return stop()`. */
export function callsAfterWait(code: string, helpers: string[], role: "block" | "helper"): boolean {
  return analyse(code, role).calls.some(
    (it) => !helpers.includes(it.name) && !it.getsContext && (role === "block" || (it.followsWait && !it.isAwaited)),
  );
}

/** True if the code writes outer state, or passes a value to a call that it makes for its effect, as in `add(x);`. */
export function hasStore(code: string, helpers: string[], role: "block" | "helper"): boolean {
  const { writes, writesAlias, calls } = analyse(code, role);
  return writes || writesAlias || calls.some((it) => it.isStatement && it.getsValue && !helpers.includes(it.name));
}

/** False if the function returns only constants, or is an arrow whose expression is a write, as in `a.push(x)`. */
export function returnsValue(code: string): boolean {
  const text = withoutBodies(withoutLiterals(code));
  let start = 0;
  while (start < text.length && text[start] !== "{" && !text.startsWith("=>", start)) {
    start = (text[start] === "(" ? closingBracket(text, start) : start) + 1;
  }
  if (start >= text.length) return true;
  let body = text.slice(start).replace(/^=>/, "").trim();
  if (body.startsWith("{")) return [...body.matchAll(/\breturn\b([^;}\n]*)/g)].some(([, it]) => !CONSTANT.test(it!));
  if (body.startsWith("(") && closingBracket(body, 0) === body.length - 1) body = body.slice(1, -1).trim();
  for (let index = 0; index < body.length; index++) {
    if (body[index] === ",") return !CONSTANT.test(body.slice(index + 1));
    if ("([{".includes(body[index]!)) index = closingBracket(body, index);
  }
  return !CONSTANT.test(body) && body.search(WRITE) !== 0;
}

/** The parameters of a block are its own copies. Those of a helper may refer to outer objects. */
function analyse(code: unknown, role: "block" | "helper"): Analysis {
  const source = attempt(() => String(code)) ?? "";
  const cached = analyses[role].get(source);
  if (cached) return cached;
  // A compiler turns the call of an import into `(0, module.name)(…)`.
  const text = withSingleDeclarations(withoutBodies(withoutLiterals(source)))
    .replace(/\(0, [\w$]+\.([\w$]+)\)/g, "$1")
    .replace(/\.\.\./g, " ")
    .replace(/\s*\??\.(?=[#\w$])/g, ".")
    .replace(/\?\.(?=[([])/g, "");
  const namesIn = (part = ""): string[] => part.match(NAME) ?? [];
  const declared = new Set([...text.matchAll(DECLARATION)].flatMap(([, ...parts]) => namesIn(parts.join())));
  const contexts = [...text.matchAll(CONTEXT)].map(([, receiver]) => receiver!);
  const parameters = role === "helper" ? namesIn(OWN_PARAMETERS.exec(text)?.[1]) : [];
  const values = new Set([...declared].filter((name) => !parameters.includes(name)));
  const owned = new Set([...values, ...[...text.matchAll(/\bfunction[\s*]+([\w$]+)/g)].map(([, name]) => name!)]);
  const isOuter = (name: string): boolean => !(owned.has(name) || KEYWORD.test(name) || isStandardGlobal(name));
  for (const [, names, from] of text.matchAll(ALIAS)) {
    if (isOuter(from!) && !contexts.includes(from!)) for (const name of namesIn(names)) owned.delete(name);
  }

  const calls: OuterCall[] = [];
  for (const { 0: head, 1: keyword, 2: callee = "", 3: root = "", index } of text.matchAll(CALL)) {
    const end = closingBracket(text, index + head.length - 1);
    const after = text.slice(end + 1);
    const dot = callee.lastIndexOf(".");
    const isOfContext = CONTEXT_OR_LOGGER.test(callee) || (dot > 0 && contexts.includes(callee.slice(0, dot)));
    const isDefinition = /^\s*\{/.test(after);
    if (keyword || isDefinition || isOfContext || !isOuter(root)) continue;
    const before = text.slice(Math.max(0, index - LOOKBEHIND_CHARS), index);
    const given = namesIn(text.slice(index + head.length, end));
    calls.push({
      name: callee.slice(dot + 1),
      isMethod: callee !== root || /^\.(?!then\b|catch\b|finally\b)/.test(after),
      isStatement: STATEMENT_START.test(before),
      isAwaited: /\bawait\s+$/.test(before),
      getsValue: given.some((it) => it === "await" || values.has(it)),
      getsContext: given.some((it) => it === "ctx" || it === "context" || contexts.includes(it)),
      followsWait: followsWait(text, index + head.length),
    });
  }
  for (const [, name = ""] of text.matchAll(CALLBACK)) {
    if (isOuter(name)) calls.push({ name, isMethod: false, isStatement: false, isAwaited: false, getsValue: true });
  }

  const statements = text.replace(DECLARATION, (declaration) => ";".padEnd(declaration.length));
  const targets = [...statements.matchAll(WRITE)].map(({ 0: write, 1: before, 2: after, index }) => {
    return { root: (before ?? after)!, isInObject: /[.[]/.test(write), end: index + write.length };
  });
  const analysis = {
    writes: targets.some(({ root }) => !declared.has(root)),
    writesAlias: targets.some(({ root, isInObject }) => isInObject && !owned.has(root)),
    writesAfterWait: targets.some(({ root, end }) => !declared.has(root) && followsWait(text, end)),
    usesContext: contexts.length > 0 || /\b(?:ctx|context)\./.test(text) || calls.some((it) => it.getsContext),
    calls,
  };
  if (analyses[role].size < MAX_CACHED) analyses[role].set(source, analysis);
  return analysis;
}

/**
 * Takes the index after the `=` or `(` of a change. True if the last `await` before that change may bring a signal:
 * the code uses its result, or it is a wait or a block.
 */
function followsWait(text: string, operands: number): boolean {
  let end = text[operands - 1] === "(" ? closingBracket(text, operands - 1) : operands;
  for (const start = end; end < text.length && !";,)]}".includes(text[end]!); end++) {
    if ("([{".includes(text[end]!)) end = closingBracket(text, end);
    else if (text[end] === "\n" && (text[operands - 1] !== "=" || text.slice(start, end).trim())) break;
  }
  const last = [...text.slice(0, end).matchAll(RESUMPTION)].at(-1);
  if (!last) return false;
  const before = text.slice(Math.max(0, last.index - LOOKBEHIND_CHARS), last.index);
  return last[0] !== "await" || !STATEMENT_START.test(before) || AWAITED_SIGNAL.test(text.slice(last.index));
}

function isStandardGlobal(name: string): boolean {
  return name in globalThis && /^(?:[A-Z]|console$|structuredClone$|parse|is|(?:en|de)codeURI)/.test(name);
}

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

/**
 * Removes comments, the content of strings and the gaps of stripped types, but keeps the lines.
 * A template with a variable leaves a `%`.
 */
export function withoutLiterals(source: string): string {
  return source
    .replace(LITERAL, (literal) => (/^`[^]*\$\{/.test(literal) ? "%" : "") + literal.replace(/[^\n]+/g, " "))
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

/** Turns `let a = 1, b` into `let a = 1; let b`. In doubt, a declaration ends with its line. */
function withSingleDeclarations(text: string): string {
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
function withoutBodies(text: string): string {
  const start = text.indexOf(".step(");
  if (start < 0) return text;
  const open = start + ".step(".length;
  let end = open;
  for (let commas = 0; end < text.length && text[end] !== ")" && (text[end] !== "," || ++commas < 2); end++) {
    if ("([{".includes(text[end]!)) end = closingBracket(text, end);
  }
  return `${text.slice(0, open)}${withoutBodies(text.slice(end))}`;
}
