<!-- @component The first few of `total` units, each with its status and the reason for it. -->
<script lang="ts">
  import Status from "../../../components/Status.svelte";
  import { formatCount } from "../../../lib/format";
  import type { UnitSummary } from "../../../lib/schemas";
  import { unitStatus } from "../steps";
  import UnitLink from "./UnitLink.svelte";

  let { units, total }: { units: UnitSummary[]; total: number } = $props();
</script>

<ul>
  {#each units as unit (unit.key)}
    <li class="row">
      <Status status={unitStatus(unit)} /><UnitLink key={unit.key} /><small class="muted">
        {unit.error?.code ?? unit.wait?.message}
      </small>
    </li>
  {/each}
  {#if total > units.length}<li class="muted">The timeline has {formatCount(total - units.length)} more.</li>{/if}
</ul>

<style>
  ul {
    padding: 0;
    list-style: none;
  }
  li {
    row-gap: 0;
    padding-block: 4px;
  }
</style>
