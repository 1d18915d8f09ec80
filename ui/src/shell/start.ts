// The first requests after the page has loaded.

import { getUrl } from "../lib/api";
import { toApiError } from "../lib/errors";
import { getCaller, session, signIn, type Config } from "../lib/session.svelte";
import { readStored, writeStored } from "../lib/storage";

/** Reads the settings, and signs in with the issuer's response, the stored token, or no credential. */
export async function startSession(): Promise<{ signInError?: unknown }> {
  const config = getUrl<Config>("config.json").then((config) => (session.config = config));
  // Only the issuer's response has to wait for the settings.
  const signOn = new URLSearchParams(location.search).has("state") && (await config).oidc;
  if (signOn) {
    try {
      const { finishSignOn } = await import("./oidc");
      // The code works only once, so the token is stored before the node has a chance to be unavailable.
      writeStored("sessionStorage", "token", await finishSignOn(signOn));
    } catch (error) {
      return { signInError: `Single sign-on failed: ${toApiError(error).message}` };
    }
  }
  const token = readStored("sessionStorage", "token");
  const caller = getCaller(token);
  await Promise.all([config, Promise.allSettled([caller])]);
  try {
    signIn(token, await caller);
    return {};
  } catch (error) {
    const { status } = toApiError(error);
    if (status !== 401 && !(status === 403 && token)) throw error;
    writeStored("sessionStorage", "token", undefined);
    if (status === 403) return { signInError: error };
    if (signOn) return { signInError: "The node refused the issuer's token. The node's log has the cause." };
    return { signInError: token && "Your token has expired or was revoked." };
  }
}
