// Rough answers from the source text of the application's code, which is all that JavaScript reveals of a closure.
//
// An answer that lets a signal go back comes from a whitelist: code that is not understood may store it.
import { attempt } from "../errors.js";
import { closingBracket, endOfExpression, endOfFunction, KEYWORD, MAX_CACHED, scopeAround } from "./source-syntax.js";
import { VARIABLES, variablesIn, withoutBodies, withoutLiterals, withSingleDeclarations } from "./source-syntax.js";

const LOOKBEHIND_CHARS = 200;
const NAME = /[\w$]+/g;
const PARAMETERS = /([\w$]+|\([^()]*\))\s*=>|\b(?:function[\s\w$]*|catch\s*)(\([^()]*\))/;
const DECLARATION = new RegExp(`${VARIABLES.source}|${PARAMETERS.source}`, "g");
const PLACE = String.raw`(?<![\w$.])([\w$]+)(?:\.#?[\w$]+|\[[^\]]*\])*`;
const MUTATORS = "push|pop|shift|unshift|splice|sort|add|set|delete|clear|getOrInsert|getOrInsertComputed";
const WRITE = new RegExp(
  String.raw`${PLACE}(?:\s*(?:[-+/%^]|\*\*?|\|\|?|&&?|\?\?)?=(?![=>])|\+\+|--|\.(?:${MUTATORS})\()|` +
    String.raw`(?:\+\+|--|\bdelete |\bObject\.assign\()${PLACE}`,
  "g",
);
/** The targets of `({ payload: job } = …)`, `[job] = …` and `for (job of …)`. */
const PATTERN = /(?:\{[^{}]*\}|(?<![\w$)\]])\[[^[\]]*\])(?=\s*=(?![=>]))/g;
const LOOP_TARGET = /(\bfor\s*(?:await\s*)?\([^;()]*?\s)(?:of|in)\b/g;
const ASSIGNMENT = new RegExp(String.raw`(?:${VARIABLES.source}|(?<![\w$.])([\w$]+))\s*(?:=(?![=>])|of\b)`, "g");
const DECLARATION_HEAD = new RegExp(String.raw`${VARIABLES.source}\s*(?:=|of\b|in\b)?|${PARAMETERS.source}`, "g");
const READER_NAMES = "map|flatMap|filter|slice|find|some|every|reduce|includes|has|join|keys|values|entries";
const HARMLESS_METHODS =
  String.raw`${READER_NAMES}|forEach|at|concat|flat|indexOf|sort|split|trim|replace|startsWith|endsWith|` +
  String.raw`get(?:Time|UTC\w+)?|to[A-Z]\w+|then|catch|finally|reply|cancel`;
const HARMLESS_METHOD = new RegExp(`^(?:${HARMLESS_METHODS})$`);
/** Whatever remains of a change or a call after the known forms are removed. `@` is the rest of a template. */
const UNKNOWN_CHANGE = /(?<![=!<>])=(?![=>])|<<=|>>=|\+\+|--|[`'"@]|\b(?:delete|yield|eval|Reflect|prototype)\b/;
const UNKNOWN_CALL = new RegExp(
  String.raw`(?<!\})\)\(|[)\]]\.(?!(?:${HARMLESS_METHODS})\()[\w$]+\(|\bObject\.(?:define|setProto|assign\(\()`,
);
const CALL = new RegExp(String.raw`(\b(?:new|function)\s+)?(${PLACE})\s*\(`, "g");
const ALIAS = new RegExp(String.raw`${VARIABLES.source}\s*(?:=|\bof\b)\s*(?:await\s+)?([\w$]+)(?![\w$(])`, "g");
const CALLBACK = new RegExp(
  String.raw`\.(?:then|finally|forEach|map|flatMap|filter|reduce|find|some|every)\(\s*([\w$]+)[\w$.]*\s*[,)]`,
  "g",
);
const OWN_PARAMETERS = /^\s*(?:async\b\s*)?(?:function\b)?[\s*]*([\w$]+\s*=>|[\w$]*\s*\([^()]*\))/;
const CONTEXT = /([\w$.#]+)\.(?:step|waitForSignal|receiveSignal|sleep|sleepUntil|scope|race|repeat)\(/g;
const CONTEXT_OR_LOGGER = /(?:^|\.#?)(?:(?:ctx|context)\.[\w$]+|log(?:ger)?(?:\.(?:debug|info|warn|error))?)$/;
const READERS = new RegExp(`^(?:${READER_NAMES})$`);
const WAIT = new RegExp(
  String.raw`(?:${VARIABLES.source}\s*=\s*)?(?:await\s+)?[\w$.#]+\.(?:waitForSignal|receiveSignal|race)\(`,
  "g",
);
const ENDLESS_LOOP = /\bfor\s*\(\s*;\s*;\s*\)|\bwhile\s*\(true\)/;
const STATEMENT_START = /(?:^|[;{})]|\b(?:else|void))\s*(?:await\s+)?$/;
const RESUMPTION = /\bawait\b|\.then\(/g;
const AWAITED_SIGNAL = /^await\s+[\w$.#]+\.(?:waitForSignal|receiveSignal|race|scope|repeat|all|any)\(/;

type Role = "block" | "helper";

/** A call of a function or method that the code does not own. */
interface OuterCall {
  /** The variable with which the callee begins. */
  root: string;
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
  /** An earlier statement has an `await`. */
  followsAwait?: boolean;
}

interface Analysis {
  /** The code assigns to a variable that it does not declare, or changes the array, set or map in one. */
  writes: boolean;
  /** It does so through a parameter, or through a variable that refers to an outer object. */
  writesAlias: boolean;
  /** It does so in a turn that may have brought a signal. */
  writesAfterWait: boolean;
  /** Such a write may keep the earlier value, as `push`, `+=` and `items = [...items, item]` do. */
  accumulates: boolean;
  /** It has an assignment or a call whose target is not understood, or may be shared with outer code. */
  isOpaque: boolean;
  /** The outer variables and aliases that it writes. */
  written: string[];
  declared: Set<string>;
  parameters: string[];
  /** It calls the context, or passes it on. */
  usesContext: boolean;
  calls: OuterCall[];
}

const analyses = { block: new Map<string, Analysis>(), helper: new Map<string, Analysis>() };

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
  const { writes, writesAlias, isOpaque, calls } = analyse(code, "block");
  return writes || writesAlias || isOpaque || calls.some((it) => it.isMethod || it.getsValue || !it.getsContext);
}

/**
 * Like `mayChangeOuterState`, for a helper that requests a step. It may pass its values to further helpers, whose
 * parameters count as outer objects. A text that does not use the context is not that of the running code.
 */
export function helperMayChangeOuterState(text: string): boolean {
  const { writes, writesAlias, isOpaque, usesContext, calls } = analyse(text, "helper");
  const mayChange = (it: OuterCall): boolean => (it.isMethod ? !READERS.test(it.name) : !it.getsContext);
  return !usesContext || writes || writesAlias || isOpaque || calls.some(mayChange);
}

/** The names of the outer functions to which this code passes the context. */
export function contextHelpers(code: unknown, role: Role): string[] {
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
export function branchMayStoreSignal(code: unknown, helpers: string[], role: Role = "helper"): boolean {
  const { writes, writesAlias, isOpaque, calls } = analyse(code, role);
  const mayStore = ({ name, isMethod, getsValue, isStatement, isAwaited }: OuterCall): boolean =>
    !helpers.includes(name) && (isMethod || getsValue || (isStatement && !isAwaited));
  return code === "" || writes || writesAlias || isOpaque || calls.some(mayStore);
}

/** False if this code at most overwrites outer variables. The caller checks the `helpers` too. */
export function mayCollect(code: string, helpers: string[], role: Role): boolean {
  const { accumulates, isOpaque, calls } = analyse(code, role);
  return code === "" || accumulates || isOpaque || calls.some((it) => it.getsValue && !helpers.includes(it.name));
}

/** True if this function changes outer state, or calls outer code other than the context or a constructor. */
export function reachesOutside(code: string): boolean {
  const { writes, writesAlias, isOpaque, calls } = analyse(code, "helper");
  return writes || writesAlias || isOpaque || calls.some((it) => it.isMethod || !/^[A-Z]/.test(it.name));
}

/** True if the code calls an outer function without the context when it has its signal, as in `return stop()`. */
export function callsAfterWait(code: string, helpers: string[], role: Role): boolean {
  const isAfter = (it: OuterCall): boolean =>
    role === "block" || !!it.followsAwait || (!!it.followsWait && !it.isAwaited);
  return analyse(code, role).calls.some((it) => !helpers.includes(it.name) && !it.getsContext && isAfter(it));
}

/**
 * For each plain store of the code, the outer variables that it may change. Such a store is a write, or passes a value
 * to a call that is made for its effect, as in `add(x);`. The code `around` may declare or pass that function.
 */
export function storesOf(
  code: string,
  role: Role,
  { helpers, around }: { helpers: string[]; around: unknown[] },
): string[][] {
  const { written, calls, parameters } = analyse(withMemberVariables(code), role);
  const namesIn = (text: string): string[] => storesOf(text, "block", { helpers, around: [] }).flat();
  const stores = calls.filter((it) => it.isStatement && it.getsValue && !helpers.includes(it.name));
  const changed = stores.map(({ root, isMethod }) => {
    if (isMethod) return [root];
    if (parameters.includes(root)) return around.flatMap(innerFunctions).flatMap(namesIn);
    const declarations = around.flatMap((outer) => functionNamed(outer, root) ?? []);
    return declarations.length > 0 ? declarations.flatMap(namesIn) : [root];
  });
  return [...written.map((name) => [name]), ...changed];
}

/** True if the closure names one of these outer variables, or calls a function of the code `around` that does. */
export function mayRead(closure: string, names: string[], around: unknown): boolean {
  const freeNames = (text: string): string[] => variablesIn(text).filter((name) => !declares(text, name));
  const own = freeNames(withMemberVariables(withoutLiterals(closure)));
  const indirect = own.flatMap((name) => freeNames(withMemberVariables(functionNamed(around, name) ?? "")));
  const contains = (object: string, name: string): boolean => object === "this" && name.startsWith("this$");
  return [...own, ...indirect].some((it) =>
    names.some((name) => it === name || contains(it, name) || contains(name, it)),
  );
}

/** Makes each field of `this` a variable of its own. A method may use them all, so its call still names `this`. */
function withMemberVariables(text: string): string {
  return text.replace(/\bthis\.#?(?!(?:ctx|context|log|logger)\b)([\w$]+)(?![\w$]|\s*\()/g, "this$$$1");
}

export function declares(code: unknown, name: string): boolean {
  return analyse(code, "block").declared.has(name);
}

export function functionNamed(code: unknown, name: string): string | undefined {
  const text = withoutLiterals(String(code));
  const escaped = RegExp.escape(name);
  const start = new RegExp(
    String.raw`\bfunction\s+${escaped}\(|(?<=\b(?:const|let) ${escaped} = )(?:async|function|\(|\w+ =>)`,
  );
  const index = text.search(start);
  return index < 0 ? undefined : text.slice(index, endOfFunction(text, index));
}

function innerFunctions(code: unknown): string[] {
  const text = withoutBodies(withoutLiterals(String(code)));
  const starts = [...text.matchAll(new RegExp(PARAMETERS, "g"))].map(({ index }) => index);
  return starts.slice(1).map((index) => text.slice(index, endOfFunction(text, index)));
}

/** The parameters of a block are its own copies. Those of a helper may refer to outer objects. */
function analyse(code: unknown, role: Role): Analysis {
  const source = attempt(() => String(code)) ?? "";
  const cached = analyses[role].get(source);
  if (cached) return cached;
  // A compiler turns the call of an import into `(0, module.name)(…)`.
  const text = withSingleDeclarations(withoutBodies(withoutLiterals(source)))
    .replace(/\(0, [\w$]+\.([\w$]+)\)/g, "$1")
    .replace(/\.\.\./g, " ")
    .replace(/\s*\??\.(?=[#\w$])/g, ".")
    .replace(/\?\.(?=[([])/g, "");
  const names = new Names(text, role);
  const calls = outerCalls(text, names);
  const blank = (part: string): string => ";".padEnd(part.length);
  const statements = text
    .replace(DECLARATION_HEAD, blank)
    .replace(LOOP_TARGET, "$1= ")
    .replace(PATTERN, (pattern) =>
      pattern.replace(/[\w$]+\s*:|[{}[\]]/g, (it) => " ".repeat(it.length)).replaceAll(",", "="),
    );
  const targets = [...statements.matchAll(WRITE)].map(({ 0: write, 1: before, 2: after, index }) => {
    const root = (before ?? after)!;
    const isInObject = /[.[]/.test(write);
    const isOuter = !names.isDeclaredAt(root, index);
    const end = index + write.length;
    const value = statements.slice(end, endOfExpression(statements, end));
    const overwrites = /^[\w$.#]+\s*=$/.test(write) && !variablesIn(value).includes(root);
    return { root, isInObject, isOuter, isAlias: isInObject && !names.owned.has(root), end, overwrites };
  });
  const mayChangeShared = ({ 2: callee = "", 3: root = "" }: RegExpExecArray): boolean =>
    names.shared.has(root) && !names.isOfContext(callee) && !HARMLESS_METHOD.test(callee.split(".").at(-1)!);
  const analysis = {
    writes: targets.some(({ isOuter }) => isOuter),
    writesAlias: targets.some(({ isAlias }) => isAlias),
    writesAfterWait: targets.some(({ isOuter, end }) => isOuter && followsWait(text, end)),
    accumulates: targets.some((it) => (it.isOuter || it.isAlias) && !it.overwrites),
    isOpaque:
      UNKNOWN_CHANGE.test(statements.replace(WRITE, blank)) ||
      UNKNOWN_CALL.test(text) ||
      targets.some(({ root, isInObject }) => isInObject && names.shared.has(root)) ||
      [...text.matchAll(CALL)].some(mayChangeShared),
    written: targets.filter((it) => it.isOuter || it.isAlias).map(({ root }) => root),
    declared: names.declared,
    parameters: names.parameters,
    usesContext: names.contexts.length > 0 || /\b(?:ctx|context)\./.test(text) || calls.some((it) => it.getsContext),
    calls,
  };
  if (analyses[role].size < MAX_CACHED) analyses[role].set(source, analysis);
  return analysis;
}

/** The variables of a function. */
class Names {
  readonly contexts: string[];
  readonly parameters: string[];
  readonly declared: Set<string>;
  /** The declared variables, without the parameters of a helper. */
  readonly values: Set<string>;
  /** Those of them that are no plain alias of an outer object, and the declared functions. */
  readonly owned: Set<string>;
  /** The owned variables that may still refer to something outside, such as the parameter of an inner function. */
  readonly shared = new Set<string>();
  readonly #bindings: { name: string; start: number; end: number }[] = [];

  constructor(text: string, role: Role) {
    const own = OWN_PARAMETERS.exec(text);
    for (const { 1: variables, 2: arrow, 3: list, index } of text.matchAll(DECLARATION)) {
      const [start, end] = variables ? scopeAround(text, index) : [index, endOfFunction(text, index)];
      for (const name of variablesIn((variables ?? arrow ?? list)!.replace(/=[^,}]*/g, ""))) {
        this.#bindings.push({ name, start, end });
        if (!variables && index >= (own?.[0].length ?? 0)) this.shared.add(name);
      }
    }
    this.declared = new Set(this.#bindings.map(({ name }) => name));
    this.contexts = [...text.matchAll(CONTEXT)].map(([, receiver]) => receiver!);
    this.parameters = role === "helper" ? (own?.[1]!.match(NAME) ?? []) : [];
    this.values = this.declared.difference(new Set(this.parameters));
    this.owned = new Set([...this.values, ...[...text.matchAll(/\bfunction[\s*]+([\w$]+)/g)].map(([, it]) => it!)]);
    for (const [, names, from] of text.matchAll(ALIAS)) {
      if (this.#isForeign(from!)) for (const name of names!.match(NAME) ?? []) this.owned.delete(name);
    }
    for (const { 0: head, 1: variables, 2: assigned, index } of text.matchAll(ASSIGNMENT)) {
      const value = text.slice(index + head.length, endOfExpression(text, index + head.length));
      const [, callee = ""] = /^\s*(?:await\s+)?([\w$.#]+)\(/.exec(value) ?? [];
      // The result of a step is a copy, and the text of an inner function is read with the rest.
      if (this.isOfContext(callee) || /^\s*(?:async\b|function\b|(?:\([^()]*\)|[\w$]+)\s*=>)/.test(value)) continue;
      if (!variablesIn(value).some((name) => this.shared.has(name) || this.#isForeign(name))) continue;
      for (const name of variablesIn((variables ?? assigned)!)) if (this.owned.has(name)) this.shared.add(name);
    }
  }

  isDeclaredAt(variable: string, index: number): boolean {
    return this.#bindings.some(({ name, start, end }) => name === variable && start <= index && index <= end);
  }

  isOuterAt(name: string, index: number): boolean {
    return this.#isOuter(name) || (this.values.has(name) && !this.isDeclaredAt(name, index));
  }

  isOfContext(callee: string): boolean {
    const receiver = callee.slice(0, Math.max(0, callee.lastIndexOf(".")));
    return CONTEXT_OR_LOGGER.test(callee) || (receiver !== "Promise" && this.contexts.includes(receiver));
  }

  #isOuter(name: string): boolean {
    return !(this.owned.has(name) || KEYWORD.test(name) || isStandardGlobal(name));
  }

  #isForeign(name: string): boolean {
    return this.#isOuter(name) && !this.contexts.includes(name) && name !== "undefined";
  }
}

function outerCalls(text: string, names: Names): OuterCall[] {
  const calls: OuterCall[] = [];
  for (const { 0: head, 1: keyword, 2: callee = "", 3: root = "", index } of text.matchAll(CALL)) {
    const end = closingBracket(text, index + head.length - 1);
    const after = text.slice(end + 1);
    const isDefinition = keyword?.startsWith("function") || /^ *\{/.test(after);
    if (isDefinition || names.isOfContext(callee) || !names.isOuterAt(root, index)) continue;
    const before = text.slice(Math.max(0, index - LOOKBEHIND_CHARS), index);
    const given = text.slice(index + head.length, end).match(NAME) ?? [];
    const getsValue = given.some((it) => it === "await" || names.values.has(it));
    if (keyword && (!getsValue || /\bthrow\s+$/.test(before))) continue;
    calls.push({
      root,
      name: callee.slice(callee.lastIndexOf(".") + 1),
      isMethod: callee !== root || /^\.(?!then\b|catch\b|finally\b)/.test(after),
      isStatement: STATEMENT_START.test(before),
      isAwaited: /\bawait\s+$/.test(before),
      getsValue,
      getsContext: given.some((it) => it === "ctx" || it === "context" || names.contexts.includes(it)),
      followsWait: followsWait(text, index + head.length),
      followsAwait: /\bawait\b[^]*;/.test(text.slice(0, index)),
    });
  }
  for (const { 1: name = "", index } of text.matchAll(CALLBACK)) {
    if (!names.isOuterAt(name, index)) continue;
    calls.push({ root: name, name, isMethod: false, isStatement: false, isAwaited: false, getsValue: true });
  }
  return calls;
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
