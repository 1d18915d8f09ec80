<script lang="ts">
  import Dialog from "../components/Dialog.svelte";
  import { session } from "../lib/session.svelte";
  import { enableShortcuts, shortcuts } from "./keyboard.svelte";

  const KEYS = {
    "/": "Find an execution by its id or an attribute's value",
    j: "Go to the next row",
    k: "Go to the previous row",
    Enter: "Open the row",
    Esc: "Close the dialog or panel",
    "?": "Show this help",
  };

  let { onclose }: { onclose: () => void } = $props();
</script>

<Dialog title="Keyboard shortcuts" {onclose}>
  <div class="dialog-body stack">
    <dl class="facts">
      {#each Object.entries(KEYS) as [key, effect] (key)}<dt><kbd>{key}</kbd></dt>
        <dd>{effect}</dd>{/each}
    </dl>
    <label class="row">
      <input type="checkbox" bind:checked={() => shortcuts.enabled, enableShortcuts} />Use single-key shortcuts
    </label>
    <p class="muted">
      Orbit {session.config.version} · <a href="licenses.txt" target="_blank">Third-party licences</a>
    </p>
  </div>
  <div class="dialog-footer"><div class="row"><button class="button" onclick={onclose}>Close</button></div></div>
</Dialog>
