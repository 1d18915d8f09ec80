// Associates asynchronous work with the attempt that started it.
import { AsyncLocalStorage } from "node:async_hooks";
import type { Step } from "./functions/step.js";
import type { Context } from "./task.js";

interface Scope {
  ctx?: Context;
  /** @internal Replaces `ctx` in the code of a durable function. */
  code?: { replay: object; step: Step };
  onUncaught?: (error: unknown) => void;
}

export const scope = new AsyncLocalStorage<Scope>();

/** The context of the handler that the calling code belongs to, if any. */
export function currentContext(): Context | undefined {
  return scope.getStore()?.ctx;
}

/**
 * The log fields `workflow`, `execution`, `run`, `step`, `task` and `attempt`. Empty outside a handler.
 *
 * @example
 * pino({ mixin: logFields });
 * winston.format((info) => Object.assign(info, logFields()))();
 */
export function logFields(): Record<string, string | number> {
  const ctx = currentContext();
  if (!ctx) return {};
  const { workflow, executionId, run, stepId, task, attempt } = ctx;
  return { workflow, execution: executionId, run, step: stepId, task: task ?? "", attempt };
}

/**
 * Keeps an uncaught exception or unhandled rejection in a handler's scope from ending the process.
 * A permanent `uncaughtException` listener would also swallow the application's errors, so one is added per error.
 */
export function containUncaughtErrors(): void {
  if (!process.listeners("uncaughtExceptionMonitor").includes(claim)) process.on("uncaughtExceptionMonitor", claim);
}

function claim(): void {
  const onUncaught = scope.getStore()?.onUncaught;
  if (onUncaught && !process.hasUncaughtExceptionCaptureCallback()) process.once("uncaughtException", onUncaught);
}
