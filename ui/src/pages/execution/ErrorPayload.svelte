<!-- @component An event, an error or its details. A stack trace in it is shown as lines, after the application's frames. -->
<script lang="ts">
  import Payload from "../../components/Payload.svelte";
  import Frames from "./Frames.svelte";

  type Failure = { error?: Failure; details?: Failure; stack?: unknown } | null | undefined;

  let { value, name }: { value: unknown; name: string } = $props();
  const failure = $derived(value as Failure);
  const stack = $derived(failure?.stack ?? (failure?.error ?? failure)?.details?.stack);
  const hasMore = $derived(typeof stack !== "string" || Object.keys(failure ?? {}).join() !== "stack");
</script>

<div class="stack">
  <Frames {stack} />
  {#if typeof stack === "string"}<Payload plain value={stack} name="{name}-stack" />{/if}
  {#if hasMore}<Payload {value} {name} />{/if}
</div>
