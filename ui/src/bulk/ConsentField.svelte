<!-- @component Asks whether a bulk redrive or rerun includes the executions that need consent. -->
<script lang="ts">
  import type { OnRepeat } from "./consent";

  /** `canSkip` is false if the cluster cannot skip by itself, so that only predicted executions can be left out. */
  let { value = $bindable(), canSkip }: { value: OnRepeat; canSkip: boolean } = $props();
  const id = $props.id();
</script>

<div class="field">
  <label for={id}>Executions that need consent</label>
  <select {id} aria-describedby="{id}-hint" bind:value>
    <option value="skip">{canSkip ? "Skip them" : "Skip only those that the preview lists"}</option>
    <option value="run">Include them</option>
  </select>
  <small id="{id}-hint">
    They would repeat finished work, keep work that may be undone, or drop signals, or they cannot be previewed.
    {#if !canSkip}<strong>
        Any that the preview does not list are included. Skipping all needs cluster format 6.
      </strong>{/if}
  </small>
</div>
