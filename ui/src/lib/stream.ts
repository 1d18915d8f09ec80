// A stream of server-sent events that reconnects.

import { createParser } from "eventsource-parser";
import { openStream, type Query } from "./api";
import { parseJson } from "./json";

const RETRY_MS = 1000;
const MAX_RETRY_MS = 30_000;
/** The node sends keepalives, so a connection that is silent for this long is broken. */
const SILENCE_MS = 60_000;

export interface Subscriber<T> {
  /** The position to resume from. It is read for each connection. */
  query(): Query;
  onopen(): void;
  onmessage(message: T): void;
  /** Called when a connection ends or fails, unless the subscription was stopped. */
  onclose(): void;
}

/** Follows a stream of JSON messages until the returned function is called. */
export function subscribe<T>(path: string, subscriber: Subscriber<T>): () => void {
  let connection: AbortController;
  let timer: ReturnType<typeof setTimeout>;
  let retryMs = RETRY_MS;
  let stopped = false;

  function schedule(action: () => void, delayMs: number) {
    clearTimeout(timer);
    timer = setTimeout(action, delayMs);
  }

  async function read() {
    const expectData = () => schedule(() => connection.abort(), SILENCE_MS);
    expectData();
    const body = await openStream(path, subscriber.query(), connection.signal);
    if (stopped) return;
    subscriber.onopen();
    const parser = createParser({ onEvent: ({ data }) => subscriber.onmessage(parseJson(data) as T) });
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    for (let chunk = await reader.read(); !chunk.done && !stopped; chunk = await reader.read()) {
      expectData();
      parser.feed(chunk.value);
      retryMs = RETRY_MS;
    }
  }

  async function connect() {
    connection = new AbortController();
    // Subscribers also poll, which reports errors. Even a refusal is retried: a proxy may pick a newer node next time.
    await read().catch(() => connection.abort());
    if (stopped) return;
    schedule(connect, retryMs);
    retryMs = Math.min(retryMs * 2, MAX_RETRY_MS);
    subscriber.onclose();
  }

  void connect();
  return () => {
    stopped = true;
    clearTimeout(timer);
    connection.abort();
  };
}
