// Single sign-on and the renewal of tokens, with the kinds of issuers that docs/ui.md lists.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { launchBrowser, Tab } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";
import { AUDIENCE, CLIENT_ID, Issuer } from "./support/issuer.ts";
import { Node } from "./support/node.ts";
import { temporaryDirectory } from "./support/process.ts";

const browser = await launchBrowser();
after(() => browser.close());

function file(text: string) {
  const path = join(temporaryDirectory(), "file");
  writeFileSync(path, text);
  return path;
}

const callers = (more = "") => file(`[[admin]]\nid = "operators"\nclaims = { groups = "operators" }\n${more}`);

const SETUPS: Record<string, (issuer: Issuer) => Record<string, string>> = {
  "a public client": () => ({}),
  "a client secret": (issuer) => ({
    "auth-oidc-audience": CLIENT_ID,
    "ui-oidc-client-secret-file": file((issuer.secret = "secret-of-the-client")),
    "ui-oidc-parameters": "access_type=offline&prompt=consent",
  }),
  "a second issuer whose name is not its URL": (issuer) => ({
    "auth-oidc-issuers-file": file(`[[issuer]]
      name = "${(issuer.name = "urn:company")}"
      audience = "${AUDIENCE}"
      jwks_url = "${issuer.url}/keys"
      ui = true`),
    "auth-oidc-audience": CLIENT_ID,
    "auth-callers-file": callers(`issuer = "${issuer.name}"`),
    "ui-oidc-discovery-url": issuer.url,
  }),
};

/** Returns a function that expires the tab's token. The node's clock is fixed, so the token is replaced on the way. */
async function expiry(tab: Tab, issuer: Issuer) {
  const expired = new Set<string>();
  await tab.page.route("**/v1/**", (route) => {
    const headers = route.request().headers();
    if (expired.has(headers.authorization)) headers.authorization = `Bearer ${issuer.jwt({ exp: 1_000_000_000 })}`;
    return route.continue({ headers });
  });
  return async () => expired.add(`Bearer ${await storedToken(tab)}`);
}

const storedToken = (tab: Tab) => tab.page.evaluate("Object.values(sessionStorage).find((it) => it.startsWith('ey'))");

for (const [name, setUp] of Object.entries(SETUPS)) {
  test(`tokens are renewed until the issuer ends the session, with ${name}`, async (context) => {
    const issuer = await new Issuer().start();
    const node = new Node({
      "auth-callers-file": callers(),
      "auth-oidc-issuer": issuer.url,
      "auth-oidc-audience": AUDIENCE,
      "ui-oidc-client-id": CLIENT_ID,
      ...setUp(issuer),
    });
    context.after(() => Promise.all([node.kill(), issuer.stop()]));
    await node.start();
    await Tab.use(browser, node.url, async (tab) => {
      tab.expectedFailures = /status of (40[01]|503)/;
      const expire = await expiry(tab, issuer);
      await tab.open("");
      await tab.button("Continue with single sign-on").click();
      await tab.sees("operators");
      const first = await storedToken(tab);
      // One failure of the issuer does not end the session.
      await tab.page.route("**/token", (route) => route.fulfill({ status: 503 }), { times: 1 });
      await expire();
      await eventually("a new token", async () => (await storedToken(tab)) !== first);
      await tab.lacks("Your token has expired");

      // The token also expires while the tab shows another page.
      await tab.page.goto(`${node.url}/ui/config.json`);
      assert.doesNotMatch(await tab.page.content(), /secret/);
      await expire();
      await tab.open("");
      await tab.sees("operators");
      assert.equal(issuer.tokens.length, 3);

      issuer.refreshTokens.clear();
      await expire();
      await tab.sees("Your token has expired");
    });
  });
}
