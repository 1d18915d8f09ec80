import type { Failover } from "../failover.js";
import type { Logger } from "../options.js";
import type { BlockTrial } from "./block-trial.js";
import type { Reentry } from "./reentry.js";
import type { Step } from "./step.js";
import type { SignalTrial } from "./transcript.js";

export interface ReplayOptions {
  logger: Logger;
  stackTraces?: boolean;
  parkAfterMs: number;
  /** Without it, installed guards are strict. */
  guards?: "off" | "default" | "strict";
  /** The mocks of a test need the input of every inline step. */
  sendsInlineInputs?: boolean;
  /** The records have only a sample of the finished blocks. */
  isSampled?: boolean;
  buildId?: string;
  /** Connects to the nodes with the worker's credentials. Without it, no body runs. */
  nodes?: () => Failover;
  /** A test compares two runs of each case, so both get the same generated defaults. */
  generatedValues?: Map<string, string>;
  isTrial?: boolean;
  /** In a trial: true if the run has passed this late step. */
  hasPassed?: (step: Step) => boolean;
  /** The finished blocks to enter. Without it, a trial decides that. */
  reentry?: Reentry;
  /** The trial of finished blocks that this replay belongs to. */
  blockTrial?: BlockTrial;
  /** The trial with other signals that this replay belongs to. */
  signalTrial?: SignalTrial;
}
