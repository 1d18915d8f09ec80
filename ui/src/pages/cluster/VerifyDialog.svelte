<!-- @component Verifies a backup. That reads all its files, so a failure is not retried automatically. -->
<script lang="ts">
  import Dialog from "../../components/Dialog.svelte";
  import ErrorBanner from "../../components/ErrorBanner.svelte";
  import Banner from "../../components/Banner.svelte";
  import { send } from "../../lib/api";
  import { formatBytes, plural } from "../../lib/format";
  import type { VerifyBackupResponse } from "../../lib/schemas";

  const TIMEOUT_MS = 3_600_000;

  let { id, target, onclose }: { id: string; target?: string; onclose: () => void } = $props();
  const verify = () =>
    send<VerifyBackupResponse>("POST", `backups/${encodeURIComponent(id)}/verify`, { target }, {}, TIMEOUT_MS);
  let verification = $state(verify());
</script>

<Dialog title="Verify {id}" {onclose}>
  <div class="dialog-body stack" aria-live="polite">
    {#await verification}
      <p>Reading every file of the backup. A large one can take minutes.</p>
    {:then { files, bytes, problems = [], problems_total }}
      {#if problems_total}
        <Banner tone="danger">
          <strong>The backup is damaged.</strong> Found {plural(problems_total, "problem")}. Create a new backup.
        </Banner>
        <ul>
          {#each problems as problem, index (index)}<li>{problem}</li>{/each}
        </ul>
      {:else}
        <Banner tone="ok">
          <strong>The backup is intact.</strong> Checked {plural(files, "file")} with {formatBytes(bytes)}.
        </Banner>
      {/if}
    {:catch error}
      <ErrorBanner {error} onretry={() => (verification = verify())} />
    {/await}
  </div>
  <div class="dialog-footer"><div class="row"><button class="button" onclick={onclose}>Close</button></div></div>
</Dialog>
