<!-- @component A key of a limit, as a link to its holders and waiters. -->
<script lang="ts">
  import Key from "../../components/Key.svelte";
  import { href } from "../../lib/router.svelte";
  import { seesPayloads } from "../../lib/session.svelte";

  let { name, key, row = false }: { name: string; key: string; row?: boolean } = $props();
</script>

<Key {key} href={href(["limits", name], seesPayloads() ? { key } : {})} {row} />
