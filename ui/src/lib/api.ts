// Client of the public HTTP API.

import { ApiError } from "./errors";
import { formatJson, parseJson } from "./json";
import { queryString, type Query } from "./url";

export { ApiError, type Query };

// Both are longer than the node's own wait for a leader, whose error says more than a timeout.
const READ_TIMEOUT_MS = 20_000;
const WRITE_TIMEOUT_MS = 60_000;

const EVENT_STREAM = "text/event-stream";

/** The bearer token of all requests, and the reactions when the node refuses it. */
export const credential: { token?: string; renew?: () => Promise<void>; onrefused?: () => void } = {};

/** The renewal in progress. Requests share it, because a refresh token may work only once. */
let renewal: Promise<void> | undefined;

interface Options {
  body?: unknown;
  signal?: AbortSignal;
  timeoutMs?: number;
  token?: string;
  /** Tells whether the body of an error status is a regular result. */
  isResult?: (text: string) => boolean;
}

export async function get<T>(path: string, query?: Query, signal?: AbortSignal): Promise<T> {
  return decode(await getText(path, query, signal));
}

export function getText(path: string, query?: Query, signal?: AbortSignal): Promise<string> {
  return call("GET", path, query, { signal });
}

export async function send<T>(
  method: string,
  path: string,
  body?: unknown,
  query?: Query,
  timeoutMs = WRITE_TIMEOUT_MS,
): Promise<T> {
  return decode((await call(method, path, query, { body, timeoutMs })) || "{}");
}

/** Reads a URL relative to the page, without the session's credential. */
export async function getUrl<T>(url: string, options: Options = {}): Promise<T> {
  return decode(await request("GET", url, options));
}

/** Opens a response of server-sent events. Unlike `EventSource`, `fetch` can send the credential. */
export function openStream(path: string, query: Query, signal: AbortSignal) {
  return withCredential(async (token) => {
    // Accepting JSON too keeps the status of a temporary refusal.
    const headers = { accept: `${EVENT_STREAM}, application/json`, ...(token && { authorization: `Bearer ${token}` }) };
    const response = await fetch(apiUrl(path, query), { headers, signal, cache: "no-store", redirect: "manual" });
    if (response.body && response.headers.get("content-type")?.startsWith(EVENT_STREAM)) return response.body;
    throw responseError(true, response, await response.text());
  });
}

function apiUrl(path: string, query?: Query): string {
  return `../v1/${path}${queryString(query)}`;
}

function call(method: string, path: string, query: Query | undefined, options: Options): Promise<string> {
  return withCredential((token) => request(method, apiUrl(path, query), { ...options, token }));
}

const isRefusal = (error: unknown) => error instanceof ApiError && error.status === 401;

/** Repeats an action once if its token is refused and can be renewed. A refused request has had no effect. */
export async function withRenewal<T>(action: (token?: string) => Promise<T>): Promise<T> {
  const { token } = credential;
  try {
    return await action(token);
  } catch (error) {
    if (!isRefusal(error) || !credential.renew) throw error;
    if (token === credential.token) await (renewal ??= credential.renew().finally(() => (renewal = undefined)));
    if (token === credential.token) throw error;
    return action(credential.token);
  }
}

async function withCredential<T>(action: (token?: string) => Promise<T>): Promise<T> {
  let sent: string | undefined;
  try {
    return await withRenewal((token) => action((sent = token)));
  } catch (error) {
    // A late refusal of an earlier token must not end the new session.
    if (isRefusal(error) && sent === credential.token) credential.onrefused?.();
    throw error;
  }
}

async function request(method: string, url: string, options: Options): Promise<string> {
  const { signal, token, timeoutMs = READ_TIMEOUT_MS } = options;
  const body = options.body === undefined ? undefined : formatJson(options.body);
  const isRead = method === "GET" || url.endsWith(":read");
  const headers = new Headers();
  if (token) headers.set("authorization", `Bearer ${token}`);
  if (body) headers.set("content-type", "application/json");
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const either = signal ? AbortSignal.any([signal, timeout]) : timeout;
    const response = await fetch(url, { method, headers, body, signal: either, cache: "no-store", redirect: "manual" });
    const text = await response.text();
    if (!response.ok && !options.isResult?.(text)) throw responseError(isRead, response, text);
    return text;
  } catch (error) {
    if (error instanceof ApiError || signal?.aborted) throw error;
    throw new ApiError(0, timeout.aborted ? "TIMEOUT" : "UNREACHABLE", noResponseAdvice(isRead));
  }
}

function noResponseAdvice(isRead: boolean): string {
  return isRead
    ? "Check your connection, or open the UI of another node."
    : "The request may have taken effect. Check that before you repeat it.";
}

function responseError(isRead: boolean, { status, type }: Response, text: string): ApiError {
  try {
    const { error } = decode<{ error: ApiError }>(text);
    if (typeof error.code === "string") return new ApiError(status, error.code, error.message, error.details);
  } catch {
    // The body is not an error of the API, so a proxy wrote it.
  }
  if (type === "opaqueredirect") {
    return new ApiError(0, "BAD_RESPONSE", "A proxy redirected the request. Reload the page to sign in to it again.");
  }
  const message = `A proxy responded with HTTP ${status}.`;
  if (status >= 500) return new ApiError(status, "UNREACHABLE", `${message} ${noResponseAdvice(isRead)}`);
  return new ApiError(status, status === 401 ? "UNAUTHENTICATED" : "BAD_RESPONSE", message);
}

function decode<T>(text: string): T {
  try {
    return parseJson(text) as T;
  } catch {
    throw new ApiError(0, "BAD_RESPONSE", "The response is not JSON. A proxy must forward both /ui/ and /v1/.");
  }
}
