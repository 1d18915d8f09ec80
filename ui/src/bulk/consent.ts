// Executions whose redrive or rerun needs consent, for example because finished work would run again.
import type { BatchPrediction } from "../lib/schemas";

export type OnRepeat = "run" | "skip";

export function consentIds(prediction: BatchPrediction | undefined): string[] {
  return prediction?.needs_consent?.flatMap((group) => group.execution_ids) ?? [];
}

/** False only if all `count` executions were tested, and none needs consent. */
export function mayNeedConsent(prediction: BatchPrediction | undefined, count: number): boolean {
  return !prediction || prediction.tested < count || consentIds(prediction).length > 0;
}

/** The fields of a batch for a choice. If the cluster cannot skip, the `skipped` ids are left out instead. */
export function consentFields(ids: string[], skipped: string[], onRepeat: OnRepeat, cluster: { canSkip: boolean }) {
  if (cluster.canSkip) return { execution_ids: ids, on_repeat: onRepeat };
  return { execution_ids: ids.filter((id) => !skipped.includes(id)) };
}
