// The node's UI settings, and the caller with its permissions.

import { credential, getUrl } from "./api";
import { readStored, writeStored } from "./storage";

export interface OidcConfig {
  issuer: string;
  client_id: string;
  /** Separated by spaces. */
  scopes: string;
  audience?: string;
  /** Further parameters of the authorization request, as a query string. */
  parameters?: string | null;
  discovery_url?: string | null;
  /** True if token requests go through the node. */
  relays_tokens?: boolean;
}

export interface Tokens {
  token?: string;
  refreshToken?: string;
}

export interface Config {
  version: string;
  authentication: boolean;
  oidc?: OidcConfig;
  trace_url?: string;
  logs_url?: string;
}

export interface Caller {
  name?: string;
  actions?: string[];
  workflows?: string[];
  operations?: string[];
  payloads?: boolean;
}

class Session {
  config = $state.raw<Config>({ version: "", authentication: false });
  /** Set before any page is shown. It outlives an expired token, so that the page stays. */
  caller = $state.raw<Caller>();
  needsSignIn = $state(false);
  /** False if the node needs no credential, or a proxy adds it. */
  hasToken = $state(false);
}

export const session = new Session();

credential.onrefused = () => (session.needsSignIn = true);

export function can(action: string): boolean {
  return session.caller?.actions?.includes(action) ?? false;
}

export function seesPayloads(): boolean {
  return session.caller?.payloads !== false;
}

export function canCall(operationId: string): boolean {
  return session.caller?.operations?.includes(operationId) ?? false;
}

/** The caller that a token stands for. Throws if the node refuses it. */
export function getCaller(token: string | undefined): Promise<Caller> {
  return getUrl("../v1/caller", { token });
}

/** Replaces the tokens of this tab. */
export function storeTokens({ token, refreshToken }: Tokens): void {
  credential.token = token;
  writeStored("sessionStorage", "token", token);
  writeStored("sessionStorage", "refresh-token", refreshToken);
}

/** Starts the session of a caller, and keeps its token for this tab. */
export function signIn(token: string | undefined, caller: Caller): void {
  session.caller = caller;
  credential.token = token;
  // A pasted token must not be renewed as the user who signed on before.
  if (token !== readStored("sessionStorage", "token")) storeTokens({ token });
  session.hasToken = token !== undefined;
  session.needsSignIn = false;
}

/** Forgets the token. The reload also drops all data that was read with it. */
export function signOut(): void {
  storeTokens({});
  location.reload();
}
