// Finds the application's frames in a stack trace of Python or JavaScript.

/** A frame of Python, with its source line. In an exception group, each line has a margin. */
const PYTHON_FRAME =
  /^[ |]*File "(?<file>.+)", line (?<line>\d+), in (?<name>.+)(?:\n[ |]* {4}(?!File ")(?<code>\S.*))?/gm;
const JAVASCRIPT_FRAME = /^ +at (?:async )?(?:(?<name>.+) \()?(?<file>.+):(?<line>\d+):\d+\)?$/gm;
const LIBRARY = /(site-packages|dist-packages|node_modules|orbit_sdk|lib[\\/]python[\d.]*)[\\/]|^node:|^</;

export interface Frame {
  /** The file and line. */
  place: string;
  name?: string;
  code?: string;
}

/** The innermost comes first. There are none if the trace has no library's frames to hide them. */
export function applicationFrames(stack: string): Frame[] {
  const frames = [...[...stack.matchAll(PYTHON_FRAME)].reverse(), ...stack.matchAll(JAVASCRIPT_FRAME)];
  const own = frames.map(({ groups = {} }) => groups).filter(({ file }) => !LIBRARY.test(file));
  if (own.length === frames.length) return [];
  return own.map(({ file, line, name, code }) => ({ place: `${file.split(/[\\/]/).at(-1)}:${line}`, name, code }));
}
