import { within } from "../wait.js";
import type { Emit, TokenReply } from "./messages.js";

const FALLBACK_MS = 1_000;
const TIMEOUT_MS = 30_000;

/** Calls the application's token function, which cannot leave its thread. */
export class RemoteToken {
  readonly #waiting = new Map<number, PromiseWithResolvers<TokenReply>>();
  #nextId = 0;
  #last?: string;
  #rejected?: string;

  constructor(private readonly emit: Emit) {}

  /** Falls back to the last token, so that a handler that blocks the application's thread cannot delay a reconnect. */
  async read(): Promise<string> {
    const [id, waiter] = [this.#nextId++, Promise.withResolvers<TokenReply>()];
    const fallback = this.#last === this.#rejected ? undefined : this.#last;
    this.#waiting.set(id, waiter);
    this.emit({ type: "token", id });
    const reply = await within(fallback ? FALLBACK_MS : TIMEOUT_MS, waiter.promise);
    this.#waiting.delete(id);
    const token = reply?.token ?? fallback;
    if (token === undefined) throw new Error(`the token function failed: ${reply?.error ?? "it did not return"}`);
    return token;
  }

  onReply(reply: TokenReply): void {
    this.#last = reply.token ?? this.#last;
    this.#waiting.get(reply.id)?.resolve(reply);
  }

  /** Rules out a token that a node has rejected as the fallback. */
  invalidate(token?: string): void {
    this.#rejected = token;
  }
}
