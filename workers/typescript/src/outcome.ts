/** A serialised failure. */
export interface FailureReport {
  errorCode: string;
  errorMessage: string;
  retryable: boolean;
  unknown: boolean;
  details?: Uint8Array;
  /** A positive safe integer. */
  retryAfterMs?: number;
  /** Stack trace for the worker's log. It is sent only as part of `details`. */
  stack?: string;
}

/** The serialised result of an attempt. */
export type Outcome = { output: Uint8Array } | { deferred: true } | FailureReport;

const SDK_FAILURES = {
  UNHANDLED_ERROR: { retryable: true, unknown: true },
  INVALID_INPUT: { retryable: false, unknown: false },
  INVALID_OUTPUT: { retryable: false, unknown: true },
  OUTPUT_TOO_LARGE: { retryable: false, unknown: true },
  NO_HANDLER: { retryable: true, unknown: false },
  NO_COMPLETION_TOKEN: { retryable: false, unknown: true },
  STOPPED: { retryable: true, unknown: true },
};

/** A failure that the SDK reports itself. */
export function sdkFailure(errorCode: keyof typeof SDK_FAILURES, errorMessage: string): FailureReport {
  return { errorCode, errorMessage, ...SDK_FAILURES[errorCode] };
}
