// The places that hold blobs.
import { randomUUID } from "node:crypto";
import { open, readFile, rename, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";

/** Holds bytes under their SHA-256. */
export interface BlobStore {
  /** Writes atomically and durably. It overwrites an existing blob, which renews its age. */
  put(name: string, data: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Resolves to undefined if there is no such blob. */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Names the store in error messages. */
  toString(): string;
}

/** A folder that all workers and clients share. It is never created, because a missing one may be unmounted. */
export class FolderStore implements BlobStore {
  readonly #path: string;

  constructor(path: string) {
    this.#path = resolve(path);
  }

  toString(): string {
    return this.#path;
  }

  async put(name: string, data: Uint8Array): Promise<void> {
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
    if (process.platform === "win32") return;
    const folder = await open(this.#path);
    await folder.sync().finally(() => folder.close());
  }

  async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    try {
      return await readFile(join(this.#path, name), { signal });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      await stat(this.#path); // A missing folder is an outage.
      return undefined;
    }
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

/** A bucket. The client brings the endpoint, credentials and timeouts. */
export class S3Store implements BlobStore {
  constructor(
    private readonly client: S3Api,
    private readonly bucket: string,
    private readonly prefix = "",
  ) {
    if (!client?.putObject) throw new TypeError("pass `new S3(…)` of @aws-sdk/client-s3, not an S3Client");
  }

  toString(): string {
    return `s3://${this.bucket}/${this.prefix}`;
  }

  async put(name: string, data: Uint8Array, abortSignal?: AbortSignal): Promise<void> {
    await this.client.putObject({ Bucket: this.bucket, Key: this.prefix + name, Body: data }, { abortSignal });
  }

  async get(name: string, abortSignal?: AbortSignal): Promise<Uint8Array | undefined> {
    try {
      const { Body } = await this.client.getObject({ Bucket: this.bucket, Key: this.prefix + name }, { abortSignal });
      return await Body?.transformToByteArray();
    } catch (error) {
      if ((error as Error).name !== "NoSuchKey") throw error;
      return undefined;
    }
  }
}
