<!-- @component Navigation, preferences and the caller. In a narrow window it folds into a menu. -->
<script lang="ts">
  import Icon from "../components/Icon.svelte";
  import { formatOffset, localOffset } from "../lib/format";
  import { href, route } from "../lib/router.svelte";
  import { session, signOut } from "../lib/session.svelte";
  import { clock, setUtc } from "../lib/time.svelte";
  import Brand from "./Brand.svelte";
  import { mayOpen, SECTIONS } from "./routes";
  import { applyTheme, storedTheme } from "./theme";

  let open = $state(false);
  const sections = $derived(SECTIONS.filter((section) => mayOpen(section.index)));
  const current = $derived(route.segments[0] ?? "");
  const scope = $derived(session.caller?.workflows ?? []);
</script>

<aside aria-label="Sidebar">
  <div class="top row spread">
    <a href="#/"><Brand /></a>
    <button class="button toggle" aria-expanded={open} onclick={() => (open = !open)}><Icon name="menu" />Menu</button>
  </div>
  <div class={["menu stack", { open }]}>
    <nav aria-label="Main">
      {#each sections as { path, label, icon } (path)}
        <a href={href([path])} aria-current={path === current ? "page" : undefined} onclick={() => (open = false)}>
          <Icon name={icon} />{label}
        </a>
      {/each}
    </nav>
    <div class="preferences muted">
      <label for="zone">Times</label>
      <select
        id="zone"
        value={clock.utc ? "utc" : "local"}
        onchange={(event) => setUtc(event.currentTarget.value === "utc")}
      >
        <option value="local">{formatOffset(localOffset(clock.now))} (local)</option>
        <option value="utc">UTC</option>
      </select>
      <label for="theme">Theme</label>
      <select id="theme" value={storedTheme()} onchange={(event) => applyTheme(event.currentTarget.value)}>
        <option value="system">System</option>
        <option value="light">Light</option>
        <option value="dark">Dark</option>
      </select>
    </div>
    {#if session.config.authentication}
      <div class="caller row spread">
        <span><Icon name="user" /> {session.caller?.name ?? "Signed in"}</span>
        {#if session.hasToken}<button class="button small" onclick={signOut}>Sign out</button>{/if}
        {#if scope.length && !scope.includes("*")}<small class="muted">Limited to {scope.join(", ")}</small>{/if}
      </div>
    {/if}
  </div>
</aside>

<style>
  aside {
    display: flex;
    flex-direction: column;
    background: var(--surface);
  }
  .top {
    flex: none;
    height: 52px;
    padding: 0 18px;
  }
  a:hover {
    text-decoration: none;
  }
  .menu {
    flex: 1;
    padding: 8px 10px 14px;
  }
  nav {
    flex: 1;
  }
  nav a {
    display: flex;
    align-items: center;
    gap: 10px;
    margin-bottom: 2px;
    padding: 6px 12px;
    border-radius: 6px;
    color: var(--muted);
    font-weight: 500;
  }
  nav a:hover {
    background: var(--surface-2);
    color: var(--text);
  }
  nav a[aria-current] {
    background: var(--accent-bg);
    color: var(--accent);
    font-weight: 600;
  }
  .preferences {
    display: grid;
    grid-template-columns: auto 1fr;
    align-items: center;
    gap: 6px 8px;
    padding: 0 4px;
    font-size: 0.75rem;
  }
  select {
    min-height: 28px;
    padding: 2px 4px;
    border-color: var(--border);
  }
  .caller {
    padding: 12px 4px 0;
    border-top: 1px solid var(--border);
    font-size: 0.8125rem;
    overflow-wrap: anywhere;
  }
  @media (width >= 56rem) {
    aside {
      position: sticky;
      top: 0;
      height: 100dvh;
      overflow-y: auto;
      border-right: 1px solid var(--border);
    }
    .toggle {
      display: none;
    }
  }
  @media (width < 56rem) {
    .menu:not(.open) {
      display: none;
    }
  }
</style>
