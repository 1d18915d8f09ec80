// Signing in with a token, through OIDC and through a proxy.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach } from "node:test";
import { openInvoice, suspendedPayout } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { HOST_NAME, type Tab } from "./support/browser.ts";
import { Client } from "./support/client.ts";
import { AUDIENCE, CLIENT_ID, Issuer } from "./support/issuer.ts";
import { startNginx } from "./support/nginx.ts";
import { HOST, temporaryDirectory } from "./support/process.ts";

const ADMIN_TOKEN = "test-token-of-the-admin";
const SCOPED_TOKEN = "test-token-of-the-finance-team";

const callers = join(temporaryDirectory(), "callers.toml");
writeFileSync(
  callers,
  `[[admin]]
  id = "operators"
  claims = { groups = "operators" }

  [[client]]
  id = "finance"
  token_sha256 = "${createHash("sha256").update(SCOPED_TOKEN).digest("hex")}"
  workflows = ["payout"]
  actions = ["list", "read", "pause"]`,
);
const issuer = await new Issuer().start();
const { node, client, uiTest, stop } = await startShop({
  "auth-admin-token": ADMIN_TOKEN,
  "auth-callers-file": callers,
  "auth-oidc-issuer": issuer.url,
  "auth-oidc-audience": AUDIENCE,
  "ui-oidc-client-id": CLIENT_ID,
  "http-names": HOST_NAME,
});
const forward = `proxy_pass ${node.url}/; proxy_http_version 1.1; proxy_set_header Host $http_host;`;
const nginx = await startNginx(`
  location /tools/orbit/ { ${forward} proxy_set_header Authorization "Bearer ${ADMIN_TOKEN}"; }
  location = /refusing/ui/config.json { return 401; }
  location /refusing/ { ${forward} }
  location /sso/ { ${forward} }`);
await suspendedPayout(client, "payout-1");
await openInvoice(client, "invoice-1");
// This waits until the node has the issuer's keys.
await new Client(node.url, issuer.jwt()).get("caller");
after(() => Promise.all([stop(), nginx.stop(), issuer.stop()]));
afterEach(() => void (issuer.callbackOverrides = {}));

async function signIn(tab: Tab, token: string) {
  await tab.page.getByLabel("Token").fill(token);
  await tab.button("Sign in").click();
}

function assertNotInUrls(tab: Tab, token: string) {
  for (const url of [tab.page.url(), ...tab.requests]) assert.ok(!url.includes(token), url);
}

uiTest("a scoped token sees only its workflows and its actions", async (tab) => {
  tab.expectedFailures = /status of 401.*caller|status of 40[34].*invoice-1/;
  await tab.open("");
  await signIn(tab, "a-mistyped-token-of-nobody");
  await tab.sees("The node refused this token");
  await tab.audit();
  await signIn(tab, SCOPED_TOKEN);
  await tab.sees("LIMIT_EXCEEDED in payout");
  assert.equal(
    await tab
      .button(/Redrive|Cancel/)
      .or(tab.link(/Cluster|Queues|Schedules|Webhooks/))
      .count(),
    0,
  );
  await tab.open("executions");
  await tab.link("payout-1", tab.group("Executions")).waitFor();
  assert.equal(await tab.link("invoice-1").count(), 0);
  await tab.link("payout-1").click();
  await tab.button("Pause").click();
  await tab.confirm("Pause");
  await client.reaches("payout-1", "PAUSED");
  assert.equal(await tab.button(/Redrive|Cancel|Migrate/).count(), 0);
  await tab.open("workflows/payout?tab=versions");
  await tab.link("1 paused").waitFor();
  assert.equal(await tab.button(/Withdraw/).count(), 0);
  await tab.open("executions/invoice-1");
  await tab.sees(/You do not have permission|Execution not found/);
  await tab.open("cluster");
  await tab.page.reload();
  await tab.shows("Limited access");
  await tab.button("Sign out").click();
  await tab.sees("Sign in to Orbit");
  assertNotInUrls(tab, SCOPED_TOKEN);
});

uiTest("OIDC with PKCE returns to the deep link, also under a path prefix", async (tab) => {
  tab.expectedFailures = /status of 401.*caller/;
  for (const base of [node.url, `${nginx.url}/sso`]) {
    tab.base = base;
    await tab.open("executions/invoice-1?unit=payment");
    await tab.button("Continue with single sign-on").click();
    await tab.region("Unit details").waitFor();
    await tab.sees("operators");
    assert.equal(tab.page.url(), `${base}/ui/#/executions/invoice-1?unit=payment`);
  }
  assert.equal(issuer.tokens.length, 2);
  for (const token of issuer.tokens) assertNotInUrls(tab, token);
});

uiTest("a refused sign-on or a wrong state is reported, and gets no token", async (tab) => {
  tab.expectedFailures = /status of 401.*caller/;
  const issued = issuer.tokens.length;
  await tab.open("");
  for (const [name, value, message] of [
    ["error", "access_denied", "access_denied"],
    ["state", "stale", "state"],
  ]) {
    issuer.callbackOverrides = { [name]: value };
    await tab.button("Continue with single sign-on").click();
    await tab.sees(message, tab.page.getByRole("alert"));
  }
  assert.equal(issuer.tokens.length, issued);
});

uiTest("an expired token keeps the page and the open form", async (tab) => {
  tab.expectedFailures = /status of 401/;
  const token = issuer.jwt();
  let sent = token;
  // The node's clock cannot be advanced, so the token is replaced by its expired twin on the way.
  await tab.page.route("**/v1/**", (route) => {
    const headers = route.request().headers();
    if (headers.authorization) headers.authorization = headers.authorization.replace(token, sent);
    return route.continue({ headers });
  });
  await openInvoice(client, "invoice-2");
  await tab.open("executions/invoice-2");
  await signIn(tab, token);
  await tab.button("Cancel").click();
  await tab.page.getByLabel("Reason").fill("Issued twice");
  sent = issuer.jwt({ exp: 1_000_000_000 });
  await tab.sees("Your token has expired");
  await signIn(tab, issuer.jwt({ jti: "renewed" }));
  await tab.lacks("Your token has expired");
  assert.equal(await tab.page.getByLabel("Reason").inputValue(), "Issued twice");
  await tab.confirm("Cancel execution");
  await client.reaches("invoice-2", "CANCELLED");
});

uiTest("a proxy that refuses the settings is reported", async (tab) => {
  tab.expectedFailures = /status of 401/;
  tab.base = `${nginx.url}/refusing`;
  await tab.open("");
  await tab.sees("A proxy responded with HTTP 401");
});

uiTest("nginx adds the credential under a path prefix on plain HTTP, and links keep # in a key", async (tab) => {
  tab.base = `${nginx.url.replace(HOST, HOST_NAME)}/tools/orbit`;
  await tab.page.goto(`${tab.base}/ui`);
  await tab.shows("Overview");
  assert.equal(await tab.page.evaluate("isSecureContext"), false);
  await tab.open("workflows/restock");
  await tab.button("Start execution…").click();
  await tab.confirm("Start");
  await tab.sees("Completed", tab.main);
  await tab.button("Units of poll").click();
  await tab.button("poll#2").click();
  await tab.page.waitForURL(/unit=poll%232/);
  await tab.page.reload();
  await tab.sees("probe-2", tab.region("Unit details"));
  await tab.audit();
  for (const url of tab.requests) assert.ok(url.startsWith(`${tab.base}/`), url);
});
