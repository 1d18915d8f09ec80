<!-- @component A correlation key, as a link to its signals and waits if the caller may read them. -->
<script lang="ts">
  import Key from "../../components/Key.svelte";
  import { href } from "../../lib/router.svelte";
  import { canCall, seesPayloads } from "../../lib/session.svelte";

  let { workflow, key, row }: { workflow: string; key: string; row?: boolean } = $props();
</script>

<Key
  {key}
  {row}
  href={canCall("listKeyedSignals") && seesPayloads()
    ? href(["workflows", workflow], { tab: "signals", key })
    : undefined}
/>
