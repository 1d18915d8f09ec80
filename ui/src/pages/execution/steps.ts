// The statuses and definitions of steps.

import type { Step, WorkflowDocument } from "../../graph/document";
import { formatCount } from "../../lib/format";
import type { ExecutionSummary, StepSummary, UnitSummary } from "../../lib/schemas";
import { isActivation, parentOf } from "./keys";

const BY_URGENCY =
  "SUSPENDED FAILED RETRY_WAIT DISPATCHED RUNNING SCHEDULED WAITING PENDING CANCELLED SUCCEEDED SKIPPED".split(" ");

/** The status to show for a unit. `SCHEDULED` would hide a missing worker, a limit, or that a child is running. */
export function unitStatus(unit: UnitSummary): string {
  if (unit.status === "SCHEDULED" && unit.child_execution_id) return "RUNNING";
  if (unit.wait?.reason === "limit") return "limited";
  if (unit.wait?.reason === "deferred") return "deferred";
  return unit.wait?.reason === "no_worker" ? "no_worker" : unit.status;
}

/** Counts by status, the most urgent first. */
export function statusCounts(step: StepSummary): { status: string; count: number }[] {
  const counts = (step.counts ?? []).toSorted((a, b) => BY_URGENCY.indexOf(a.status) - BY_URGENCY.indexOf(b.status));
  return step.not_started ? [...counts, { status: "not_started", count: step.not_started }] : counts;
}

export function unitCount(step: StepSummary): number {
  return (step.counts ?? []).reduce((sum, { count }) => sum + count, 0);
}

/** One status for a step. A running fan-out shows that it has stuck elements. */
export function stepStatus(step: StepSummary): string {
  const urgent = statusCounts(step).at(0)?.status ?? "PENDING";
  const stuck = urgent === "SUSPENDED" || urgent === "RETRY_WAIT";
  return step.unit && !stuck ? unitStatus(step.unit) : urgent;
}

/** The status and label of each started step in the graph. */
export function graphMarks(steps: StepSummary[]): Record<string, { status: string; label?: string }> {
  // A function has the status of its activation, if that needs attention.
  const activations = new Map(
    steps
      .filter(({ step, unit }) => step.endsWith(".@") && unit?.wait && !isRoutineActivation(unit))
      .map((step) => [parentOf(step.step), step]),
  );
  const mark = (step: StepSummary) => ({
    status: stepStatus(activations.get(step.step) ?? step),
    label: markLabel(step),
  });
  return Object.fromEntries(steps.map((step) => [step.step, mark(step)]));
}

function markLabel(step: StepSummary): string | undefined {
  if (!step.repeated) return step.unit && step.unit.attempt > 1 ? `attempt ${step.unit.attempt}` : undefined;
  const succeeded = step.counts?.find(({ status }) => status === "SUCCEEDED")?.count ?? 0;
  return `${formatCount(succeeded)}/${formatCount(unitCount(step) + (step.not_started ?? 0))}`;
}

/** All steps of a document, by the names that `StepSummary.step` uses. */
export function indexSteps(document?: WorkflowDocument): Map<string, Step> {
  const index = new Map<string, Step>();
  const add = (prefix: string, steps: Step[] = []) => {
    for (const step of steps) {
      index.set(prefix + step.id, step);
      add(`${prefix}${step.id}.`, step.steps);
    }
  };
  const { event = {}, ...endHandlers } = document?.handlers ?? {};
  add("", document?.steps);
  for (const [name, steps] of Object.entries(endHandlers)) add(`on:${name}.`, steps);
  for (const [name, steps] of Object.entries(event)) add(`on:event:${name}.`, steps);
  return index;
}

/** The signals that a document awaits by correlation key. They cannot be sent to an execution id. */
export function keyedSignals(document?: WorkflowDocument): Set<string> {
  const steps = [...indexSteps(document).values()];
  return new Set([
    ...steps.flatMap((step) => (step.await?.key === undefined ? [] : step.await.signal)),
    ...Object.values(document?.functions ?? {}).flatMap(({ uses }) => uses?.keyed_signals ?? []),
  ]);
}

/** False if the document is known, and has no step that could reply to a signal. */
export function mayReply(document?: WorkflowDocument): boolean {
  return !document || [...indexSteps(document).values()].some((step) => step.reply_to || step.function);
}

/** True for an activation that has neither failed nor lacks a worker. */
export function isRoutineActivation(unit: UnitSummary): boolean {
  return isActivation(unit.key) && !["SUSPENDED", "FAILED", "RETRY_WAIT", "no_worker"].includes(unitStatus(unit));
}

/** The name of the function step that contains a step, if there is one. */
export function functionOf(step: string, definitions: Map<string, Step>): string | undefined {
  const parent = parentOf(step);
  if (!parent) return undefined;
  return definitions.get(parent)?.function ? parent : functionOf(parent, definitions);
}

/** True if the run has failed or timed out with one of these codes. */
export function hasFailedWith(
  { status, error }: Pick<ExecutionSummary, "status" | "error">,
  codes: (string | undefined)[] = [],
): boolean {
  return status === "TIMED_OUT" ? codes.includes(status) : status === "FAILED" && codes.includes(error?.code);
}
