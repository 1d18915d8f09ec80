// The node's UI settings, and the caller with its permissions.

import { credential, getUrl } from "./api";
import { writeStored } from "./storage";

export interface OidcConfig {
  issuer: string;
  client_id: string;
  /** Separated by spaces. */
  scopes: string;
  audience?: string;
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

export function canCall(operationId: string): boolean {
  return session.caller?.operations?.includes(operationId) ?? false;
}

/** The caller that a token stands for. Throws if the node refuses it. */
export function getCaller(token: string | undefined): Promise<Caller> {
  return getUrl("../v1/caller", { token });
}

/** Starts the session of a caller, and keeps its token for this tab. */
export function signIn(token: string | undefined, caller: Caller): void {
  session.caller = caller;
  credential.token = token;
  writeStored("sessionStorage", "token", token);
  session.hasToken = token !== undefined;
  session.needsSignIn = false;
}

/** Forgets the token. The reload also drops all data that was read with it. */
export function signOut(): void {
  writeStored("sessionStorage", "token", undefined);
  location.reload();
}
