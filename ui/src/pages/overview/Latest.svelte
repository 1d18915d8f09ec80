<!-- @component The newest executions, shown while there are no problems to list. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import { href } from "../../lib/router.svelte";
  import type { ProblemCause, Summary } from "../../lib/schemas";
  import { hasFailedWith } from "../execution/steps";
  import ExecutionTable from "../executions/ExecutionTable.svelte";
  import type { Filter } from "../executions/filter";

  let { rows, scope, expected = [] }: { rows: Summary[]; scope: Filter; expected?: ProblemCause[] } = $props();

  const isExpectedFailure = (row: Summary) =>
    expected.some(({ workflow, problem }) => workflow === row.workflow && hasFailedWith(row, [problem.error_code]));
</script>

<Card title="Latest executions">
  {#snippet actions()}<a class="button small" href={href(["executions"], scope)}>Show all</a>{/snippet}
  <ExecutionTable {rows} {isExpectedFailure} />
</Card>
