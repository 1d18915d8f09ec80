<!-- @component The actions on the whole execution, except the one that the headline offers. -->
<script lang="ts">
  import { canCall } from "../../../lib/session.svelte";
  import DownloadButton from "../history/DownloadButton.svelte";
  import { getRun } from "../run.svelte";
  import ActionButton from "./ActionButton.svelte";
  import { suggestedAction } from "./rules";

  const KINDS = ["retry", "rerun", "signal", "migrate", "pause", "cancel", "retain", "delete"] as const;

  const run = getRun();
  const suggested = $derived(suggestedAction(run.explanation)?.kind);
</script>

{#if !run.missing && canCall("workflow")}<DownloadButton />{/if}
{#each KINDS.filter((kind) => kind !== suggested) as kind (kind)}
  <ActionButton action={{ kind }} />
{/each}
