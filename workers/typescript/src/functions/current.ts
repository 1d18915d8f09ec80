// Gives libraries the context of the function whose code calls them.
import { scope } from "../scope.js";
import type { FunctionContext } from "./context.js";
import { Operations } from "./operations.js";
import type { Replay } from "./replay.js";

const contexts = new WeakMap<object, FunctionContext>();

/** @internal */
export function createContext(replay: Replay): Operations {
  const ctx = new Operations(replay);
  contexts.set(replay, ctx);
  return ctx;
}

/** The `ctx` of the running durable function. It is undefined elsewhere, including in the body of a step. */
export function currentFunctionContext(): FunctionContext | undefined {
  const replay = scope.getStore()?.code?.replay;
  return replay && contexts.get(replay);
}
