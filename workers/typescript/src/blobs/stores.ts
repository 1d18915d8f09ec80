// The places that hold blobs.
import { randomUUID } from "node:crypto";
import { open, readFile, rename, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { checkInteger, MAX_TIMER_MS } from "../options.js";
import { withTimeLimit } from "./time-limit.js";

/** The S3 client does not report the progress of a write, so its time limit grows as if it went at this speed. */
const SLOW_WRITE_BYTES_PER_MS = 100;

/** Holds bytes under their SHA-256. */
export interface BlobStore {
  /** Writes atomically and durably. It overwrites an existing blob, which renews its age. */
  put(name: string, data: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Resolves to undefined if there is no such blob. */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Names the store in error messages. */
  toString(): string;
}

export interface FolderStoreOptions {
  /**
   * A file on the share, relative to the folder, without which every read and write fails. It tells the share from the
   * empty local folder that is left when it is unmounted.
   */
  marker?: string;
}

/** A folder that all workers and clients share. It is never created, because a missing one may be unmounted. */
export class FolderStore implements BlobStore {
  readonly #path: string;
  readonly #marker: string | undefined;

  constructor(path: string, { marker }: FolderStoreOptions = {}) {
    this.#path = resolve(path);
    this.#marker = marker === undefined ? undefined : resolve(path, marker);
  }

  toString(): string {
    return this.#path;
  }

  async put(name: string, data: Uint8Array): Promise<void> {
    await this.#checkMarker();
    const partial = join(this.#path, `${randomUUID()}.partial`);
    const file = await open(partial, "wx", 0o640);
    try {
      await file.writeFile(data);
      await file.sync();
      await rename(partial, join(this.#path, name));
    } finally {
      await file.close();
      await rm(partial, { force: true });
    }
    if (process.platform !== "win32") {
      const folder = await open(this.#path);
      await folder.sync().finally(() => folder.close());
    }
    await this.#checkMarker(); // The share may have gone since the first check.
  }

  async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    await this.#checkMarker();
    try {
      return await readFile(join(this.#path, name), { signal });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      await stat(this.#path); // A missing folder is an outage.
      await this.#checkMarker();
      return undefined;
    }
  }

  async #checkMarker(): Promise<void> {
    if (this.#marker === undefined) return;
    try {
      if ((await stat(this.#marker)).isFile()) return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
    throw new Error(`the marker file ${this.#marker} is missing; mount the share, or create the file on it`);
  }
}

/** The methods of the class `S3` of `@aws-sdk/client-s3` that a store uses. */
export interface S3Api {
  putObject(
    request: { Bucket: string; Key: string; Body: Uint8Array },
    options: { abortSignal?: AbortSignal },
  ): Promise<unknown>;
  getObject(
    request: { Bucket: string; Key: string },
    options: { abortSignal?: AbortSignal },
  ): Promise<{ Body?: { transformToByteArray(): Promise<Uint8Array> } }>;
}

export interface S3StoreOptions {
  /**
   * Time for which a read may receive nothing. A write gets this time, plus a second for each 100 kB. Both include the
   * client's own retries. Defaults to 60,000.
   */
  timeoutMs?: number;
}

/** A bucket. The client brings the endpoint and credentials. Its `requestTimeout` does not cover a response's body. */
export class S3Store implements BlobStore {
  readonly #timeoutMs: number;

  constructor(
    private readonly client: S3Api,
    private readonly bucket: string,
    private readonly prefix = "",
    { timeoutMs = 60_000 }: S3StoreOptions = {},
  ) {
    if (!client?.putObject) throw new TypeError("pass `new S3(…)` of @aws-sdk/client-s3, not an S3Client");
    this.#timeoutMs = checkInteger("timeoutMs", timeoutMs, 1, MAX_TIMER_MS);
  }

  toString(): string {
    return `s3://${this.bucket}/${this.prefix}`;
  }

  async put(name: string, data: Uint8Array, signal?: AbortSignal): Promise<void> {
    const request = { Bucket: this.bucket, Key: this.prefix + name, Body: data };
    const limitMs = this.#timeoutMs + Math.floor(data.length / SLOW_WRITE_BYTES_PER_MS);
    await withTimeLimit(limitMs, signal, (abortSignal) => this.client.putObject(request, { abortSignal }));
  }

  async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const request = { Bucket: this.bucket, Key: this.prefix + name };
    try {
      return await withTimeLimit(this.#timeoutMs, signal, async (abortSignal, onProgress) => {
        const { Body } = await this.client.getObject(request, { abortSignal });
        onProgress();
        if (!Body || !(Symbol.asyncIterator in Body)) return Body?.transformToByteArray();
        return collect(Body as AsyncIterable<Uint8Array>, onProgress);
      });
    } catch (error) {
      if ((error as Error).name !== "NoSuchKey") throw error;
      return undefined;
    }
  }
}

async function collect(body: AsyncIterable<Uint8Array>, onChunk: () => void): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) {
    chunks.push(chunk);
    onChunk();
  }
  // Unlike `Buffer.concat`, this gives a plain array with memory of its own, as `transformToByteArray` does.
  const data = new Uint8Array(chunks.reduce((size, chunk) => size + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    data.set(chunk, offset);
    offset += chunk.length;
  }
  return data;
}
