// Writes the blobs of outgoing payloads, and reads and checks those of incoming ones.
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../backoff.js";
import { attempt, OrbitError } from "../errors.js";
import { decode, encode } from "../json.js";
import { checkInteger, MAX_TIMER_MS } from "../options.js";
import type { FailureReport } from "../outcome.js";
import { describe } from "../thrown.js";
import { type BlobRef, isBlobRef, isContainer, nameOf } from "./reference.js";
import { SMALL_BYTES, Split } from "./split.js";
import type { BlobStore } from "./stores.js";

const PAYLOAD_BYTES = 2 << 20;
const MALFORMED = "expected a blob reference, with exactly $blob (a SHA-256), size and type (bytes or json)";

export interface BlobOptions {
  /** A larger payload loses its largest fields to the store. Defaults to 2 MiB, which is also the maximum. */
  thresholdBytes?: number;
  /** Maximum size of all blobs of one payload. Defaults to 256 MiB. */
  maxBytes?: number;
  /** Time for which a failed write is retried. Defaults to 30,000. */
  retryForMs?: number;
}

/** @internal */
export class BlobError extends OrbitError {
  readonly report: FailureReport;

  constructor(code: string, message: string) {
    super(code, message);
    const retryable = code === "BLOB_MISSING" || code === "BLOB_UNAVAILABLE";
    this.report = { errorCode: code, errorMessage: message, retryable, unknown: false };
  }
}

/** The `blobs` option of workers and clients, which keeps large and binary fields in a store and passes references. */
export class Blobs {
  readonly #store: BlobStore;
  readonly #limits: Required<BlobOptions>;

  constructor(store: BlobStore, options: BlobOptions = {}) {
    if (!store?.put || !store.get) throw new TypeError("Blobs takes a store, such as a FolderStore or an S3Store");
    const { thresholdBytes = PAYLOAD_BYTES, maxBytes = 256 << 20, retryForMs = 30_000 } = options;
    this.#store = store;
    this.#limits = {
      thresholdBytes: checkInteger("thresholdBytes", thresholdBytes, SMALL_BYTES, PAYLOAD_BYTES),
      maxBytes: checkInteger("maxBytes", maxBytes, 0, Number.MAX_SAFE_INTEGER),
      retryForMs: checkInteger("retryForMs", retryForMs, 0, MAX_TIMER_MS),
    };
  }

  /** Stores the large and binary fields, and returns JSON with references. Rejects with an OrbitError. */
  async save(value: unknown, signal?: AbortSignal): Promise<unknown> {
    return decode(await this.encode(value, signal));
  }

  /** Replaces the references in parsed JSON. Rejects with an OrbitError that names the field below `root`. */
  load(json: unknown, root = "value", signal?: AbortSignal): Promise<unknown> {
    let totalBytes = 0;
    const visit = async (value: unknown, path: string): Promise<unknown> => {
      if (!isContainer(value) || ArrayBuffer.isView(value)) return value;
      if (!("$blob" in value)) {
        const isArray = Array.isArray(value);
        const members: [string, unknown][] = Object.entries(value);
        for (const member of members) {
          const [key, item] = member;
          if (isContainer(item)) member[1] = await visit(item, isArray ? `${path}[${key}]` : `${path}.${key}`);
        }
        return isArray ? members.map(([, item]) => item) : Object.fromEntries(members);
      }
      if (!isBlobRef(value)) throw new BlobError("BLOB_INVALID", `${path}: ${MALFORMED}`);
      this.#checkSize((totalBytes += value.size));
      const data = await this.#read(value, path, signal);
      if (value.type === "bytes") return Buffer.from(data.buffer, data.byteOffset, data.length);
      // The parser's message would quote the content.
      const content = attempt(() => decode(data));
      if (content === undefined) throw new BlobError("BLOB_INVALID", `${path}: blob ${value.$blob} is not JSON`);
      return visit(content, path);
    };
    return visit(json, root);
  }

  /** @internal */
  async encode(value: unknown, signal?: AbortSignal, limit = PAYLOAD_BYTES): Promise<Uint8Array> {
    const split = new Split(value, Math.min(this.#limits.thresholdBytes, limit));
    this.#checkSize(split.totalBytes);
    for (const [name, data] of split.blobs) await this.#write(name, data, signal);
    return split.payload;
  }

  #checkSize(size: number): void {
    const { maxBytes } = this.#limits;
    if (size <= maxBytes) return;
    const message = `the blobs of this payload exceed ${maxBytes} bytes; divide the data, or raise maxBytes`;
    throw new BlobError("BLOB_TOO_LARGE", message);
  }

  async #write(name: string, data: Uint8Array, signal?: AbortSignal): Promise<void> {
    const deadline = performance.now() + this.#limits.retryForMs;
    for (let retries = 0; ; retries++) {
      try {
        return await this.#store.put(name, data, signal);
      } catch (error) {
        const leftMs = deadline - performance.now();
        const delayMs = Math.min(leftMs, backoffMs(retries));
        if (leftMs > 0 && (await sleep(delayMs, true, { signal }).catch(() => false))) continue;
        const message = `cannot write blob ${name} to ${this.#store.toString()}: ${describe(error)}`;
        throw new BlobError("BLOB_UNAVAILABLE", message);
      }
    }
  }

  async #read({ $blob: name, size }: BlobRef, path: string, signal?: AbortSignal): Promise<Uint8Array> {
    const subject = `${path}: blob ${name} in ${this.#store.toString()}`;
    const data = await this.#store.get(name, signal).catch((error: unknown) => {
      signal?.throwIfAborted();
      throw new BlobError("BLOB_UNAVAILABLE", `${subject} cannot be read: ${describe(error)}`);
    });
    signal?.throwIfAborted();
    if (!data) throw new BlobError("BLOB_MISSING", `${subject} is missing; restore it, or use the store of its writer`);
    if (data.length === size && nameOf(data) === name) return data;
    throw new BlobError("BLOB_ALTERED", `${subject} does not match its hash or size; restore it`);
  }
}

/** @internal */
export type Payloads = Pick<Blobs, "encode" | "load">;

const INLINE: Payloads = { encode: (value) => Promise.resolve(encode(value)), load: (json) => Promise.resolve(json) };

/** @internal Checks the option. Without it, all fields stay in the payload. */
export function payloadsOf(blobs: Blobs | undefined): Payloads {
  if (blobs === undefined || blobs instanceof Blobs) return blobs ?? INLINE;
  throw new TypeError("blobs must be an instance of Blobs, as in new Blobs(new FolderStore(path))");
}
