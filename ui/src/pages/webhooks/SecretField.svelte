<!-- @component A signing secret. It is not a password field, which a browser could fill with the user's token. -->
<script lang="ts">
  import TextField from "../../components/TextField.svelte";

  let { value = $bindable(), required = false }: { value: string; required?: boolean } = $props();
</script>

<TextField
  label="Secret"
  class="mono"
  placeholder={required ? undefined : "Generate one"}
  {required}
  hint="If the sender issues the secret, as Stripe does, paste it here."
  bind:value
/>
