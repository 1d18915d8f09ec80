// Finds the prose in a payload, which JSON would show on one line with escapes.

const MAX_TEXTS = 20;
const MAX_DEPTH = 8;
/** A shorter text without a line break reads well enough in JSON. */
const LONG_TEXT = 80;

export interface Text {
  /** For example `parts[0].content`. It is empty if the payload is the text. */
  path: string;
  text: string;
}

export function textsIn(value: unknown, path = "", depth = 0): Text[] {
  if (typeof value === "string") {
    const isProse = value.includes("\n") || (value.length > LONG_TEXT && value.includes(" "));
    return isProse ? [{ path, text: value }] : [];
  }
  if (typeof value !== "object" || value === null || depth === MAX_DEPTH) return [];
  const pathOf = (name: string) => (Array.isArray(value) ? `${path}[${name}]` : path ? `${path}.${name}` : name);
  const texts: Text[] = [];
  for (const [name, member] of Object.entries(value)) {
    if (texts.push(...textsIn(member, pathOf(name), depth + 1)) >= MAX_TEXTS) break;
  }
  return texts.slice(0, MAX_TEXTS);
}
