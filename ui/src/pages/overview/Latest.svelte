<!-- @component The newest executions, shown while there are no problems to list. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Summary } from "../../lib/schemas";
  import ExecutionTable from "../executions/ExecutionTable.svelte";
  import type { Filter } from "../executions/filter";

  let { rows, scope }: { rows: Summary[]; scope: Filter } = $props();
</script>

<Card title="Latest executions">
  {#snippet actions()}<a class="button small" href={href(["executions"], scope)}>Show all</a>{/snippet}
  <ExecutionTable {rows} />
</Card>
