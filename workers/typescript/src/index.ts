export { Client, Execution } from "./client.js";
export type { CallOptions, ClientOptions, ExecutionState, StartOptions } from "./client.js";
export { ExecutionError, Failure, OrbitError } from "./errors.js";
export type { FailureOptions } from "./errors.js";
export type { ConnectionOptions, Logger, Metric, TlsOptions } from "./options.js";
export type { Schema } from "./schema.js";
export type { Context, Handler, TaskDefinition, TaskInfo } from "./task.js";
export { Worker } from "./worker.js";
export type { RunOptions, WorkerOptions } from "./worker.js";
