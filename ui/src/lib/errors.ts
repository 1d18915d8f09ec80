// Failed requests, and their explanations.

import type { Json } from "./json";

/** An error of the API. `UNREACHABLE`, `TIMEOUT`, `BAD_RESPONSE` and `CLIENT` are codes of the UI itself. */
export class ApiError extends Error {
  constructor(
    /** The HTTP status, or 0 without a response. */
    readonly status: number,
    readonly code: string,
    message: string,
    readonly details?: Record<string, Json>,
  ) {
    super(message);
  }

  /** True if the same request may succeed later. */
  get transient(): boolean {
    return this.code !== "CLIENT" && (this.status < 400 || this.status === 429 || this.status >= 500);
  }
}

export function toApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  return new ApiError(0, "CLIENT", error instanceof Error ? error.message : String(error));
}

/** True if the node waits for `orbit init` or a seed. Only the message tells this from a lost quorum. */
export function lacksCluster({ code, message }: ApiError): boolean {
  return code === "NO_LEADER" && message.includes("no cluster yet");
}

const HEADLINES: Record<string, string> = {
  UNREACHABLE: "The node cannot be reached.",
  TIMEOUT: "The node did not respond in time.",
  NO_LEADER: "The cluster is not ready, or has lost its quorum.",
  OUTCOME_UNKNOWN: "The outcome of the request is unknown.",
  OVERLOADED: "The node is overloaded.",
  UNAUTHENTICATED: "You are not signed in.",
  FORBIDDEN: "You do not have permission for this.",
};

/** A summary for errors whose message alone does not say what happened. */
export function headline(error: ApiError): string | undefined {
  return HEADLINES[error.code];
}
