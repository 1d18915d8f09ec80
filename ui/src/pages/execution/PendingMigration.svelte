<!-- @component The version that is chosen for the next run, or that this run could not begin on. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import { canCall } from "../../lib/session.svelte";
  import { diffLink } from "../workflows/load";
  import ActionButton from "./actions/ActionButton.svelte";
  import AnnotationText from "./AnnotationText.svelte";
  import { getRun } from "./run.svelte";

  const run = getRun();
  const { summary, next_version } = $derived(run.explanation);
  const last = $derived(run.annotations.at(-1));
  const refusal = $derived(last?.type === "migration_refused" && !summary.finished_at_ms ? last : undefined);
</script>

{#if refusal || next_version}
  <Banner tone={refusal ? "warning" : "neutral"}>
    {#if refusal}<p><AnnotationText annotation={refusal} /></p>{/if}
    {#if next_version}
      <p>
        The next run {refusal ? "tries again to begin" : "begins"} on version <strong>{next_version}</strong>.
        {#if canCall("diffWorkflow")}<a href={diffLink(summary.workflow, summary.version, next_version)}>
            Show changes
          </a>{/if}
      </p>
    {/if}
    {#snippet action()}<ActionButton action={{ kind: "stay" }} />{/snippet}
  </Banner>
{/if}
