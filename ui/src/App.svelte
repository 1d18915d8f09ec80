<!-- @component Starts the session, and then shows the pages or asks for a credential. -->
<script lang="ts">
  import ErrorBanner from "./components/ErrorBanner.svelte";
  import Loaded from "./components/Loaded.svelte";
  import { lacksCluster } from "./lib/errors";
  import { resource } from "./lib/resource.svelte";
  import { session } from "./lib/session.svelte";
  import Brand from "./shell/Brand.svelte";
  import Layout from "./shell/Layout.svelte";
  import NoCluster from "./shell/NoCluster.svelte";
  import SignIn from "./shell/SignIn.svelte";
  import { startSession } from "./shell/start";
  import Toasts from "./shell/Toasts.svelte";

  const start = resource(startSession);
</script>

{#if session.caller}
  <Layout />
  {#if session.needsSignIn}<SignIn />{/if}
{:else}
  <main class="stack">
    <h1><Brand /></h1>
    {#if start.error && lacksCluster(start.error)}
      <NoCluster />
    {:else if start.error?.status === 401}
      <ErrorBanner error={start.error} onretry={() => location.reload()} />
    {:else}
      <Loaded resource={start}>
        {#snippet children({ signInError })}<SignIn initialError={signInError} />{/snippet}
      </Loaded>
    {/if}
  </main>
{/if}
<Toasts />

<style>
  main {
    padding: 16px 20px;
  }
  main > :global(:is(.card, .banner)) {
    width: min(44rem, 100%);
    margin: 10dvh auto 0;
  }
  main :global(dialog) {
    width: 27rem;
    margin-top: 18dvh;
    box-shadow: var(--shadow);
  }
  main :global(dialog::backdrop) {
    background: none;
  }
</style>
