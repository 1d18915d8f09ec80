// Lets the orbit-functions command load a program without running its worker or sending its requests.
import type { FunctionDefinition } from "./definition.js";

interface Inspector {
  functions: Map<string, FunctionDefinition>;
  /** Tells the command that the program has defined its functions. It never settles. */
  halt: () => Promise<never>;
}

export const inspection: { current?: Inspector } = {};
