// Follows the unhandled rejections of function code. Node.js reports them after the turn that has caused them.
import { scope } from "../scope.js";

const onHandled = new WeakMap<object, () => void>();

/** Calls back if the code handles a promise with this error after all. */
export function whenHandled(error: object, callback: () => void): void {
  if (!process.listeners("rejectionHandled").includes(noteHandled)) process.on("rejectionHandled", noteHandled);
  onHandled.set(error, callback);
}

/** If the application listens for unhandled rejections, they no longer become uncaught exceptions. */
export function followRejectionListeners(): void {
  if (process.listenerCount("unhandledRejection") === 0) return;
  if (!process.listeners("unhandledRejection").includes(noteUnhandled)) process.on("unhandledRejection", noteUnhandled);
}

function noteUnhandled(error: unknown): void {
  const store = scope.getStore();
  if (store?.code) return store.onUncaught?.(error);
  if (process.listenerCount("unhandledRejection") > 1) return;
  // The application has removed its listener, so the default applies again.
  process.off("unhandledRejection", noteUnhandled);
  void Promise.resolve().then(() => {
    throw error;
  });
}

function noteHandled(promise: Promise<unknown>): void {
  promise.catch((error: object) => onHandled.get(error)?.());
}
