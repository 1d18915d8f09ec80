// The units of a function as a tree: steps below their scopes, and an agent's tools below their turn.

import type { UnitSummary } from "../../../lib/schemas";
import { COMPENSATE } from "../keys";
import type { Entry } from "./rows";

/** The last part of a key inside a function: an added step, an iteration of one, or an activation. */
const ADDED = /^(?<parent>.+)\.(?<name>\w*)@(?<instance>\w+)(?:#(?<iteration>\d+))?$/;
/** The keys that the agent adapters give a model request, and the tool calls in its response. */
export const TURN = /^(?<turn>turn \d+)(?:, (?<call>call \d+.*))?$/;

/** The name of a row, and the text that tells it from others with that name. */
export interface Title {
  name: string;
  detail?: string;
}

/** Orders units, which are in the order in which they began. One whose parent is not among them is a root. */
export function buildTree(units: UnitSummary[]): Entry[] {
  const children = new Map<string, UnitSummary[]>(units.map(({ key }) => [key, []]));
  const turns = new Map<string, string>();
  const roots: UnitSummary[] = [];
  for (const unit of units) {
    const block = blockOf(unit.key);
    const { turn, call } = TURN.exec(unit.label ?? "")?.groups ?? {};
    if (turn && !call) turns.set(`${block} ${turn}`, unit.key);
    const parent = (call && turns.get(`${block} ${turn}`)) || block;
    (children.get(parent ?? "") ?? roots).push(unit);
  }
  const flatten = (unit: UnitSummary, depth: number, parent?: UnitSummary): Entry[] => [
    { kind: "unit", id: unit.key, size: 1, depth, unit, title: titleOf(unit, units, parent) },
    ...(children.get(unit.key) ?? []).flatMap((child) => flatten(child, depth + 1, unit)),
  ];
  return roots.flatMap((root) => flatten(root, 0));
}

/** The key of the function, scope, loop or iteration that directly contains a unit of a function. */
function blockOf(key: string): string | undefined {
  const { parent, iteration } = (!key.startsWith(COMPENSATE) && ADDED.exec(key)?.groups) || {};
  return iteration ? key.slice(0, key.lastIndexOf("#")) : parent;
}

/** Units outside functions have none, and show their keys. */
function titleOf(unit: UnitSummary, units: UnitSummary[], parent?: UnitSummary): Title | undefined {
  const match = ADDED.exec(unit.key)?.groups;
  if (!match) return undefined;
  const { name, instance, iteration } = match;
  if (unit.key.startsWith(COMPENSATE)) {
    const undone = units.find(({ key }) => COMPENSATE + key === unit.key);
    return { name: `undo ${name}`, detail: undone?.label ?? unit.label };
  }
  if (!name) return { name: "(code)" };
  if (iteration) return { name: `${name} ${iteration}` };
  const { turn, call } = TURN.exec(unit.label ?? "")?.groups ?? {};
  if (turn && !call) return { name: turn, detail: name };
  const label = turn && parent?.label === turn ? call : unit.label;
  const detail = label ?? (instance === "1" ? undefined : instance.slice(0, 7));
  // The scope is on an earlier page.
  const scope = parent ? undefined : `in ${match.parent.replace(/@\w+/g, "")}`;
  return { name, detail: [detail, scope].filter(Boolean).join(" ") || undefined };
}
