// Loads the effect ledgers, for the headline and the Effects tab.

import { get } from "../../../lib/api";
import { resource, type Resource } from "../../../lib/resource.svelte";
import { route } from "../../../lib/router.svelte";
import type { GetEffectsResponse } from "../../../lib/schemas";
import { canCall } from "../../../lib/session.svelte";
import type { Run } from "../run.svelte";

const TAB_POLL_MS = 3000;
const HEADLINE_POLL_MS = 15_000;

export interface Ledgers extends GetEffectsResponse {
  /** True if there are only open items, which is enough for the headline. */
  openOnly: boolean;
}

/** A read folds the histories of all descendants, so it polls and follows the status instead of each event. */
export function watchLedgers(run: Run): Resource<Ledgers | undefined> {
  const isOnTab = $derived(route.query.get("tab") === "effects");
  const stage = $derived(run.summary && `${run.identity}:${run.summary.status}`);
  return resource(
    async (signal) => {
      if (!stage || !canCall("getEffects")) return undefined;
      const openOnly = !isOnTab;
      return { ...(await get<GetEffectsResponse>(`${run.path}/effects`, { open_only: openOnly }, signal)), openOnly };
    },
    { intervalMs: () => (run.missing ? undefined : isOnTab ? TAB_POLL_MS : HEADLINE_POLL_MS) },
  );
}
