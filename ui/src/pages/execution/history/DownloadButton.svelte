<!-- @component Saves the run's history for `orbit replay`. A second click stops the download. -->
<script lang="ts">
  import { onDestroy } from "svelte";
  import ErrorBanner from "../../../components/ErrorBanner.svelte";
  import Icon from "../../../components/Icon.svelte";
  import { getText } from "../../../lib/api";
  import { download } from "../../../lib/download";
  import { toast } from "../../../lib/toast.svelte";
  import { workflowPath } from "../../workflows/load";
  import { getRun } from "../run.svelte";
  import { exportHistory } from "./export";

  const run = getRun();
  let request = $state.raw<AbortController>();
  let percent = $state(0);
  let error = $state.raw<unknown>();
  onDestroy(() => request?.abort());

  async function save() {
    // The page may move on to the next run during the download.
    const { id, number, explanation } = run;
    const { signal } = (request = new AbortController());
    const { workflow, version } = explanation.summary;
    const readDefinition = (version: string) => getText(workflowPath(workflow, version), {}, signal);
    const readPage = (from: number) => {
      percent = Math.min(99, Math.floor((100 * (from - 1)) / explanation.last_seq));
      return getText(`${run.path}/history`, { run: number, from, limit: 5000 }, signal);
    };
    error = undefined;
    percent = 0;
    try {
      const name = `${id.replace(/[^\w.-]/g, "_")}-run-${number}.json`;
      download(name, await exportHistory({ id, run: number, version, readDefinition, readPage }));
      toast(`Saved. To replay it: orbit replay ${name}`);
    } catch (failure) {
      if (!signal.aborted) error = failure;
    } finally {
      request = undefined;
    }
  }
</script>

{#if error}<ErrorBanner {error} />{/if}
<button class="button" onclick={() => (request ? request.abort() : save())}>
  <Icon name="download" size={14} />{request ? `Stop download (${percent}%)` : "Download history"}
</button>
