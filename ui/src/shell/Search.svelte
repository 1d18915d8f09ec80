<!-- @component Opens the execution with the entered id, or else lists those with that id prefix or attribute value. -->
<script lang="ts">
  import Icon from "../components/Icon.svelte";
  import { get } from "../lib/api";
  import { toApiError } from "../lib/errors";
  import { href, navigate } from "../lib/router.svelte";
  import { can } from "../lib/session.svelte";
  import { searchFilter } from "../pages/executions/load";

  let input: HTMLInputElement;
  let text = $state("");
  let pending = $state<string>();

  export function focus() {
    input.focus();
    input.select();
  }

  async function isExecution(id: string): Promise<boolean> {
    if (!can("list") || !can("read")) return can("read");
    try {
      await get(`executions/${encodeURIComponent(id)}/runs`, { limit: 1 });
      return true;
    } catch (error) {
      // The execution's page explains any other error, and retries.
      return ![400, 403, 404].includes(toApiError(error).status);
    }
  }

  async function search(id: string) {
    if (!id || id === pending) return;
    const from = location.hash;
    pending = id;
    const target = (await isExecution(id)) ? href(["executions", id]) : href(["executions"], await searchFilter(id));
    if (pending !== id) return;
    pending = undefined;
    if (location.hash !== from || text.trim() !== id) return;
    text = "";
    input.blur();
    navigate(target);
  }

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    void search(text.trim());
  }

  function onpaste(event: ClipboardEvent) {
    if (!text) void search(event.clipboardData?.getData("text").trim() ?? "");
  }
</script>

<form role="search" aria-label="Global" {onsubmit}>
  <span><Icon name={pending ? "clock" : "search"} /></span>
  <input
    type="search"
    aria-label="Find an execution by id or attribute"
    placeholder="Find an execution by id or attribute"
    aria-keyshortcuts="/"
    autocomplete="off"
    autocapitalize="off"
    spellcheck="false"
    bind:this={input}
    bind:value={text}
    {onpaste}
    onkeydown={(event) => event.key === "Escape" && input.blur()}
  />
  {#if !text}<kbd aria-hidden="true">/</kbd>{/if}
</form>

<style>
  form {
    position: relative;
    display: flex;
    flex: 1;
    align-items: center;
    min-width: 0;
    max-width: 28rem;
  }
  input {
    width: 100%;
    padding-left: 32px;
    border-color: var(--border);
    background: var(--bg);
  }
  span,
  kbd {
    position: absolute;
    color: var(--muted);
    pointer-events: none;
  }
  span {
    left: 10px;
  }
  kbd {
    right: 6px;
  }
</style>
