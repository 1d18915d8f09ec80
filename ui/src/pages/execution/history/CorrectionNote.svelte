<!-- @component Marks a redrive that has corrected the input. The list of events cannot tell, as it omits payloads. -->
<script lang="ts">
  import Status from "../../../components/Status.svelte";
  import { resource } from "../../../lib/resource.svelte";
  import { getRun } from "../run.svelte";
  import { readEvent } from "./events";

  const props: { seq: number } = $props();
  const run = getRun();
  // Each reload of the list replaces its events. A derived number keeps that from causing a request.
  const seq = $derived(props.seq);
  const isCorrected = resource(async (signal) => (await readEvent(run, seq, signal))?.input !== undefined);
</script>

{#if isCorrected.data}<Status status="changed" label="Input corrected" />{/if}
