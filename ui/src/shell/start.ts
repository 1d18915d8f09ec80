// The first requests after the page has loaded.

import { credential, getUrl, withRenewal } from "../lib/api";
import { toApiError } from "../lib/errors";
import { getCaller, session, signIn, storeTokens, type Config } from "../lib/session.svelte";
import { readStored } from "../lib/storage";

/** The pause before each attempt to renew a token. */
const RENEWAL_DELAYS_MS = [0, 1_000, 3_000, 6_000];

/** Replaces the token by means of the refresh token, if there is one. */
async function renew({ oidc }: Config): Promise<void> {
  const { token } = credential;
  const refreshToken = readStored("sessionStorage", "refresh-token");
  if (!oidc || !refreshToken || session.needsSignIn) return;
  // If the issuer stays unavailable, the dialog opens and takes another credential. A reload tries again.
  for (const delayMs of RENEWAL_DELAYS_MS) {
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    const tokens = await import("./oidc").then(({ refresh }) => refresh(oidc, refreshToken)).catch(() => null);
    // The user may have signed out meanwhile.
    if (token !== credential.token) return;
    if (tokens !== null) return storeTokens(tokens ?? { token });
  }
}

/** Reads the settings, and signs in with the issuer's response, the stored token, or no credential. */
export async function startSession(): Promise<{ signInError?: unknown }> {
  const config = getUrl<Config>("config.json").then((config) => (session.config = config));
  // Only the issuer's response has to wait for the settings.
  const signOn = new URLSearchParams(location.search).has("state") && (await config).oidc;
  if (signOn) {
    try {
      const { finishSignOn } = await import("./oidc");
      // The code works only once, so the token is stored before the node has a chance to be unavailable.
      storeTokens(await finishSignOn(signOn));
    } catch (error) {
      return { signInError: `Single sign-on failed: ${toApiError(error).message}` };
    }
  }
  const token = readStored("sessionStorage", "token");
  credential.token = token;
  credential.renew = async () => renew(await config);
  const caller = withRenewal(getCaller);
  await Promise.all([config, Promise.allSettled([caller])]);
  try {
    const known = await caller;
    signIn(credential.token, known);
    return {};
  } catch (error) {
    const { status } = toApiError(error);
    if (status !== 401 && !(status === 403 && token)) throw error;
    storeTokens({});
    if (status === 403) return { signInError: error };
    if (signOn) return { signInError: "The node refused the issuer's token. The node's log has the cause." };
    return { signInError: token && "Your token has expired or was revoked." };
  }
}
