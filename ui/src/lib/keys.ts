// The text form of limit and correlation keys, for display and for input fields. A key can be any string.

const INVISIBLE = /(?! )[\p{Cc}\p{Cf}\p{Z}]/gu;

/** The key itself, or a JSON string if a part of it would be invisible or ambiguous. */
export function formatKey(key: string): string {
  if (!/^$|^[" ]| $/.test(key) && !key.match(INVISIBLE)) return key;
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(key).replace(INVISIBLE, (character) => character.split("").map(escape).join(""));
}

/** The inverse of `formatKey`. Text that is not a JSON string stands for itself, without the spaces around it. */
export function parseKey(text: string): string {
  const trimmed = text.trim();
  try {
    return trimmed.startsWith('"') ? JSON.parse(trimmed) : trimmed;
  } catch {
    return trimmed;
  }
}
