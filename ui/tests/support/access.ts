import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Tab } from "./browser.ts";
import { temporaryDirectory } from "./process.ts";

const ADMIN_TOKEN = "test-token-of-the-admin";
export const READER_TOKEN = "test-token-of-the-reader";

/** The flags of a node with an admin, and a reader who has `actions` on one workflow. */
export function accessFlags(workflow: string, actions: string[], payloads = true) {
  const callers = join(temporaryDirectory(), "callers.toml");
  writeFileSync(
    callers,
    `[[client]]
    id = "reader"
    token_sha256 = "${createHash("sha256").update(READER_TOKEN).digest("hex")}"
    workflows = ["${workflow}"]
    payloads = ${payloads}
    actions = ${JSON.stringify(actions)}`,
  );
  return { "auth-admin-token": ADMIN_TOKEN, "auth-callers-file": callers };
}

export async function signIn(tab: Tab, route: string, token = ADMIN_TOKEN) {
  await tab.open(route);
  await tab.page.getByLabel("Token").fill(token);
  await tab.button("Sign in").click();
}
