<!-- @component The signature scheme in the webhook form, with its parameters. -->
<script lang="ts">
  import TextField from "../../components/TextField.svelte";
  import { hasTimestamp, type Draft } from "./draft";
  import { SCHEMES } from "./labels";

  let { draft = $bindable() }: { draft: Draft } = $props();
</script>

<div class="field-grid">
  <label class="field">
    Signature scheme
    <select bind:value={draft.scheme}>
      {#each Object.entries(SCHEMES) as [value, label] (value)}<option {value}>{label}</option>{/each}
    </select>
  </label>
  {#if draft.scheme === "hmac"}
    <label class="field">
      Algorithm
      <select bind:value={draft.hmac.algorithm}>
        <option>sha256</option><option>sha512</option><option>sha1</option>
      </select>
    </label>
    <label class="field">
      Encoding
      <select bind:value={draft.hmac.encoding}><option>hex</option><option>base64</option></select>
    </label>
    <TextField label="Signature header" placeholder="x-signature" bind:value={draft.hmac.header} />
    <TextField label="Prefix" placeholder="None" hint="Such as sha256=" bind:value={draft.hmac.prefix} />
    <TextField label="Timestamp header" placeholder="None" bind:value={draft.hmac.timestamp_header} />
  {/if}
  {#if hasTimestamp(draft)}<TextField label="Replay window" placeholder="5m" bind:value={draft.replayWindow} />{/if}
</div>
