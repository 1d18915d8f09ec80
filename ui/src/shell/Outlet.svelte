<!-- @component The page of the current route, or the reason why there is none. It is recreated for each path. -->
<script lang="ts">
  import { onMount, type Component } from "svelte";
  import Empty from "../components/Empty.svelte";
  import Page from "../components/Page.svelte";
  import { toApiError } from "../lib/errors";
  import { route } from "../lib/router.svelte";
  import { can } from "../lib/session.svelte";
  import { findPage, mayOpen } from "./routes";

  let { onshown }: { onshown: () => void } = $props();
  const id = route.segments[1];
  const page = findPage(route.segments);
  const Content = page?.Content as Component<{ id: string }>;

  onMount(() => onshown());
</script>

{#if !page}
  <Page title="Page not found">
    <div class="card">
      <Empty title="There is no page at this address">Check the link, or go to the <a href="#/">overview</a>.</Empty>
    </div>
  </Page>
{:else if !page.actions.some(can)}
  <Page title="Limited access">
    <div class="card">
      <Empty title="You do not have permission for this page">
        Ask an administrator for the <code>{page.actions[0]}</code> action.
        {#if can("read")}You can open an execution by entering its id above.{/if}
      </Empty>
    </div>
  </Page>
{:else if !mayOpen(page)}
  <Page title="Page unavailable">
    <div class="card"><Empty title="This node does not offer this page to you" /></div>
  </Page>
{:else}
  <svelte:boundary onerror={(error) => console.error(error)}>
    <Content {id} />
    {#snippet failed(error)}
      <Page title="Page unavailable">
        <div class="card" role="alert">
          <Empty title="This page could not be shown">
            <p>{toApiError(error).message}</p>
            <button class="button primary" onclick={() => location.reload()}>Reload</button>
          </Empty>
        </div>
      </Page>
    {/snippet}
  </svelte:boundary>
{/if}
