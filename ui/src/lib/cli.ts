// Command lines that the UI suggests.

import { shellQuote } from "./format";

const DEFAULT_ADDRESSES = ["http://127.0.0.1:7400", "http://localhost:7400"];

/** The start of a command that calls the node which serves the page. */
export function orbit(pageUrl = location.href): string {
  const { origin, pathname } = new URL("..", pageUrl);
  const address = origin + pathname.slice(0, -1);
  return DEFAULT_ADDRESSES.includes(address) ? "orbit" : `orbit --address ${shellQuote(address)}`;
}

/** The arguments of a command, quoted. If an operand looks like a flag, all operands follow `--`. */
export function formatArguments(operands: string[], flags: string[] = []): string {
  const isAmbiguous = operands.some((operand) => operand.startsWith("-"));
  return (isAmbiguous ? [...flags, "--", ...operands] : [...operands, ...flags]).map(shellQuote).join(" ");
}
