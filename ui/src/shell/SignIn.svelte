<!-- @component Asks for a credential. The page behind it, with any open form, stays as it is. -->
<script lang="ts">
  import Dialog from "../components/Dialog.svelte";
  import ErrorBanner from "../components/ErrorBanner.svelte";
  import { toApiError } from "../lib/errors";
  import { getCaller, session, signIn, signOut, type OidcConfig } from "../lib/session.svelte";

  let { initialError }: { initialError?: unknown } = $props();
  let error = $derived(initialError);
  let pasted = $state("");
  let busy = $state(false);
  const oidc = $derived(session.config.oidc);

  async function attempt(action: () => Promise<void>) {
    if (busy) return;
    busy = true;
    error = undefined;
    try {
      await action();
    } catch (failure) {
      error =
        toApiError(failure).status === 401 ? "The node refused this token. It is invalid or has expired." : failure;
    }
    busy = false;
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    const token = pasted.trim().replace(/^bearer\s+/i, "");
    if (/^[ -~]+$/.test(token)) void attempt(async () => signIn(token, await getCaller(token)));
    else error = "This is not a token. A token consists of printable ASCII characters.";
  }

  const signOn = (config: OidcConfig) => attempt(async () => (await import("./oidc")).beginSignOn(config));
</script>

<Dialog title={session.caller ? "Sign in again" : "Sign in to Orbit"}>
  <form onsubmit={submit}>
    <div class="dialog-body stack">
      <p class="muted">
        {#if !session.caller}
          The node at {location.host} needs a credential.
        {:else if session.hasToken}
          Your token has expired or was revoked. You will return to this page.
        {:else}
          Your session has expired. If a proxy signs you in, reload the page.
        {/if}
      </p>
      {#if oidc}
        <button type="button" class="button primary" aria-disabled={busy} onclick={() => signOn(oidc)}>
          Continue with single sign-on
        </button>
      {/if}
      <div class="field">
        <label for="token">Token</label>
        <input
          id="token"
          type="password"
          autocomplete="off"
          required
          aria-describedby="token-hint"
          bind:value={pasted}
        />
        <small id="token-hint">Paste an API token or a JWT. It is kept only in this browser tab.</small>
      </div>
      {#if error}<ErrorBanner {error} />{/if}
    </div>
    <div class="dialog-footer">
      <div class="row">
        {#if session.caller}
          <button type="button" class="button" onclick={signOut}>{session.hasToken ? "Sign out" : "Reload"}</button>
        {/if}
        <button class={["button", { primary: !oidc }]} aria-disabled={busy}>Sign in</button>
      </div>
    </div>
  </form>
</Dialog>
