/** PEM contents, not file names. */
export interface TlsOptions {
  /** Defaults to the CAs that Node.js trusts. */
  ca?: string | Uint8Array;
  /** Client certificate for mutual TLS. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
}

export interface ConnectionOptions {
  /** Turns on TLS. */
  tls?: TlsOptions;
  /**
   * Bearer token, or a function that is called for each request or stream.
   * If a node rejects the token and it has changed since, the request is retried once.
   */
  token?: string | (() => string | Promise<string>);
  /** File whose first line is the bearer token. It is read for each call, so the token can be rotated. */
  tokenFile?: string;
}

export interface CallOptions {
  /** Aborts the call, not the execution. */
  signal?: AbortSignal;
  /** W3C trace context of the caller. */
  traceparent?: string;
}

export interface Logger {
  info(message: string): void;
  warn(message: string): void;
}

export type Metric =
  | { type: "slots"; busy: number; total: number }
  | { type: "task"; task: string; durationMs: number; errorCode?: string }
  | { type: "connected"; address: string; reconnect: boolean };

/** A durable function ran again from the top, against this many recorded steps. */
export interface FunctionReplayed {
  function: string;
  steps: number;
}

/** Node.js fires a timer with a longer delay immediately. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

export function checkInteger(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new RangeError(`${name} must be an integer from ${min} to ${max}, but is ${value}`);
}

const TEN_YEARS_MS = 10 * 365 * 86_400_000;

/** True within ten years of the present. As a duration, such a number would be about half a century. */
export function isUnixTimeMs(value: number | undefined): boolean {
  return value !== undefined && Math.abs(value - Date.now()) < TEN_YEARS_MS;
}

export function parseAddresses(addresses: string | readonly string[]): string[] {
  const list = [addresses]
    .flat()
    .join(",")
    .split(",")
    .map((address) => address.trim());
  for (const address of list) {
    const port = /^(?:[\w.-]+|\[[\da-f:.]+\]):(\d+)$/i.exec(address)?.[1];
    if (!port) throw new TypeError(`"${address}" is not an address of the form host:port, such as 127.0.0.1:7401`);
    checkInteger(`the port of ${address}`, Number(port), 1, 65_535);
  }
  return list;
}

/** The host of `host:port`, without the brackets of an IPv6 address. */
export function hostOf(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}

/** Validates the connection options and returns them without any other option. */
export function connectionOptions({ tls, token, tokenFile }: ConnectionOptions): ConnectionOptions {
  if (token !== undefined && tokenFile !== undefined) throw new TypeError("set either token or tokenFile, not both");
  if (!tls?.cert !== !tls?.key) throw new TypeError("tls.cert and tls.key must be set together");
  for (const name of ["ca", "cert", "key"] as const) {
    const pem = tls?.[name];
    if (pem !== undefined && !Buffer.from(pem).includes("-----BEGIN")) {
      throw new TypeError(`tls.${name} must be the contents of a PEM file`);
    }
  }
  return { tls, token, tokenFile };
}
