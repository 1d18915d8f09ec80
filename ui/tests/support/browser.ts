import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { basename, extname } from "node:path";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { TIMEOUT_MS } from "./eventually.ts";
import { HOST } from "./process.ts";

export const MAX_ELEMENTS = 3000;
/** The browser's name for `HOST`. Unlike a loopback address, it is not a secure context. */
export const HOST_NAME = "orbit.test";

const DISABLED_FEATURES = [
  // Chromium would start these renderers for each profile, which takes almost a second of CPU time per test.
  "WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,SpareRendererForSitePerProcess",
  // This list replaces Playwright's, which keeps navigation predictable and the browser off the network.
  "AvoidUnnecessaryBeforeUnloadCheckSync,AvoidCorsURLLoaderRestartOnRedirect,DestroyProfileOnBrowserClose",
  "HttpsUpgrades,HttpsFirstBalancedModeAutoEnable,PaintHolding",
  "AimEnabled,LensOverlay,MediaRouter,NetworkTimeServiceQuerying,OptimizationHints,PreconnectToSearch",
].join();

export function launchBrowser() {
  const executablePath = process.env.CHROMIUM_BIN ?? "/usr/bin/chromium";
  const args = [
    "--no-proxy-server",
    `--host-resolver-rules=MAP ${HOST_NAME} ${HOST}`,
    `--disable-features=${DISABLED_FEATURES}`,
  ];
  return chromium.launch({ executablePath, args, timeout: TIMEOUT_MS });
}

/** Gives the node's page the scripts and styles of the bundle in `directory`. */
async function replaceBundle(page: Page, directory: string) {
  const assets = readdirSync(`${directory}/assets`);
  await page.route(/\/ui\/assets\//, (route) => {
    const name = basename(route.request().url());
    if (assets.includes(name)) return route.fulfill({ path: `${directory}/assets/${name}` });
    // The page names the entry files of the binary's bundle, which have other hashes.
    const entry = assets.find((asset) => asset.startsWith("index-") && extname(asset) === extname(name));
    if (extname(name) === ".js") return route.fulfill({ contentType: "text/javascript", body: `import "./${entry}";` });
    return route.fulfill({ path: `${directory}/assets/${entry}` });
  });
}

/** Fills in fields by their labels. */
export async function fill(within: Locator, fields: Record<string, string>) {
  for (const [name, text] of Object.entries(fields)) await within.getByLabel(name, { exact: true }).first().fill(text);
}

/** A tab in a new browser profile. It records console errors, CSP violations, alerts and requests. */
export class Tab {
  readonly requests: string[] = [];
  /** Matches the failed requests that a test causes on purpose. Chromium logs each as a console error. */
  expectedFailures?: RegExp;
  private readonly errors: string[] = [];

  private constructor(
    readonly page: Page,
    public base: string,
  ) {
    page.on("console", (message) => {
      const text = `${message.text()} ${message.location().url}`;
      // A stalled machine can cost a node its leadership, and other programs can change the network. The UI retries.
      const expected = /status of 503|ERR_NETWORK_CHANGED/.test(text) || this.expectedFailures?.test(text);
      if (message.type() === "error" && !(text.startsWith("Failed to load") && expected)) this.errors.push(text);
    });
    page.on("pageerror", (error) => this.errors.push(error.stack ?? error.message));
    page.on("dialog", (dialog) => {
      this.errors.push(`a script opened a dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("request", (request) => this.requests.push(request.url()));
  }

  /** Runs `body` in a new tab of the UI under `base`, and fails if the page had an error. */
  static async use(browser: Browser, base: string, body: (tab: Tab) => Promise<void>) {
    const viewport = { width: 1440, height: 900 };
    const page = await browser.newPage({
      viewport,
      locale: "en-US",
      timezoneId: "Asia/Tokyo",
      reducedMotion: "reduce",
    });
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.addInitScript(`addEventListener("securitypolicyviolation",
      (event) => console.error("CSP violation:", event.violatedDirective, event.blockedURI))`);
    if (process.env.UI_BUNDLE) await replaceBundle(page, process.env.UI_BUNDLE);
    const tab = new Tab(page, base);
    try {
      await body(tab);
      assert.deepEqual(tab.errors, []);
    } catch (error) {
      const content = await page.locator("body").ariaSnapshot().catch(String);
      console.log([page.url(), ...tab.errors, content.slice(0, 5000)].join("\n"));
      throw error;
    } finally {
      await page.close();
    }
  }

  get dialog() {
    return this.page.getByRole("dialog");
  }

  get main() {
    return this.page.getByRole("main");
  }

  get timeline() {
    return this.page.getByRole("list", { name: "Steps and units" });
  }

  /** The keys of the timeline's rows, from the top. */
  timelineKeys() {
    return this.timeline.locator("[data-row]").evaluateAll((rows) => rows.map((row) => row.getAttribute("title")));
  }

  /** The timeline's row for a unit. */
  row(key: string) {
    return this.timeline.getByTitle(key, { exact: true });
  }

  region(name: string) {
    return this.page.getByRole("region", { name, exact: true });
  }

  group(name: string) {
    return this.page.getByRole("group", { name, exact: true });
  }

  /** Submits the open dialog, and waits until it closes. */
  async confirm(name: string) {
    // A preview moves the button when it arrives, and is refused if the action overtakes it.
    await this.dialog.locator("[aria-busy=true]").waitFor({ state: "detached" });
    await this.button(name, this.dialog).click();
    await this.dialog.waitFor({ state: "detached" });
  }

  /** Clicks a button, and returns the path of the file that it saves. */
  async download(name: string) {
    const [download] = await Promise.all([this.page.waitForEvent("download"), this.button(name).click()]);
    return download.path();
  }

  /** Waits for the page with this title. */
  async shows(name: string) {
    await this.page.getByRole("heading", { level: 1, name, exact: true }).waitFor();
  }

  async open(route: string) {
    await this.page.goto(`${this.base}/ui/#/${route}`);
  }

  button(name: string | RegExp, within: Page | Locator = this.page) {
    return within.getByRole("button", { name, exact: true });
  }

  link(name: string | RegExp, within: Page | Locator = this.page) {
    return within.getByRole("link", { name, exact: true });
  }

  /** Waits until the text is visible. */
  async sees(text: string | RegExp, within: Page | Locator = this.page) {
    await within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Waits until the text is not visible. */
  async lacks(text: string | RegExp) {
    await this.page.getByText(text).filter({ visible: true }).first().waitFor({ state: "detached" });
  }

  /** Waits until no placeholder of loading content is left. */
  async loaded() {
    await this.page.locator("h1").waitFor();
    await this.lacks(/^\s*(Loading|Counting|Drawing the graph)…/);
  }

  countElements() {
    return this.page.evaluate(() => document.querySelectorAll("*").length);
  }

  /** Checks the DOM size and all WCAG 2.2 AA and best-practice rules, in light and in dark. */
  async audit() {
    await this.loaded();
    const elements = await this.countElements();
    assert.ok(elements < MAX_ELEMENTS, `${elements} DOM elements`);
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    const all = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
    // The schemes differ only in their colours.
    for (const [colorScheme, rules] of Object.entries({ dark: ["color-contrast", "link-in-text-block"], light: all })) {
      await this.page.emulateMedia({ colorScheme: colorScheme as "dark" | "light" });
      // A refresh can change the DOM while axe reads it, so only a violation that persists counts.
      let violations = await this.violations(rules);
      for (let n = 0; n < 2 && violations.length > 0; n++) violations = await this.violations(rules);
      assert.deepEqual(violations, [], `${colorScheme}:\n${violations.join("\n")}`);
    }
  }

  private violations(runOnly: string[]) {
    return this.page.evaluate(async (runOnly) => {
      const { run } = (window as unknown as { axe: typeof axe }).axe;
      const { violations } = await run({ runOnly, resultTypes: ["violations"], preload: false });
      return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
    }, runOnly);
  }
}
