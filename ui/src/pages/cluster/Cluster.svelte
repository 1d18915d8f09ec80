<script lang="ts">
  import Page from "../../components/Page.svelte";
  import { canCall } from "../../lib/session.svelte";
  import Backups from "./Backups.svelte";
  import Erasure from "./Erasure.svelte";
  import RestoreState from "./RestoreState.svelte";
  import Topology from "./Topology.svelte";
</script>

<Page title="Cluster and backups">
  {#if canCall("getRestore")}<RestoreState />{/if}
  {#if canCall("cluster")}<Topology />{/if}
  {#if canCall("listBackups")}<Backups />{/if}
  {#if canCall("getErasure")}<Erasure />{/if}
</Page>
