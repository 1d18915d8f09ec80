import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, parseKey } from "./keys";

test("a key is quoted only if it could be misread, and its text leads back to it", () => {
  for (const [key, text] of [
    ["Müller & Söhne", "Müller & Söhne"],
    ["42", "42"],
    ['{"id":1}', '{"id":1}'],
    ["", '""'],
    [" a", '" a"'],
    ["a ", '"a "'],
    ['"a"', String.raw`"\"a\""`],
    ["a\r\nb", String.raw`"a\r\nb"`],
    ["a\u202e\u00a0\u{e0041}", String.raw`"a\u202e\u00a0\udb40\udc41"`],
  ]) {
    assert.equal(formatKey(key), text);
    assert.equal(parseKey(text), key);
  }
  assert.equal(parseKey(' "unclosed '), '"unclosed');
});
