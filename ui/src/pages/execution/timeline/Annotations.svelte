<!-- @component The run's migrations and origin, numbered as on the axis. -->
<script lang="ts">
  import Time from "../../../components/Time.svelte";
  import AnnotationText from "../AnnotationText.svelte";
  import { getRun } from "../run.svelte";
  import Marker from "./Marker.svelte";

  const run = getRun();
</script>

{#if run.annotations.length}
  <ol class="card-footer" aria-label="Migrations and origin">
    {#each run.annotations as annotation, index (index)}
      <li class="row">
        <Marker {index} />
        <p><AnnotationText {annotation} /></p>
        <small class="muted"><Time ms={annotation.timestamp_ms} /></small>
      </li>
    {/each}
  </ol>
{/if}

<style>
  p {
    flex: 1 1 14rem;
    font-size: 0.8125rem;
    line-height: 24px;
    overflow-wrap: anywhere;
  }
</style>
