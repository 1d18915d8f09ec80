// The TypeScript worker of cluster-tests/blobs. Its argument is `Settings` as JSON.
import { S3, type S3ClientConfig } from "@aws-sdk/client-s3";
import { createHash } from "node:crypto";
import { z } from "zod";
import { Blobs, FolderStore, S3Store, Worker } from "../src/index.js";

type Settings = { address: string; thresholdBytes?: number } & (
  { folder: string } | { s3: S3ClientConfig; bucket: string; prefix: string }
);

const settings = JSON.parse(process.argv[2]!) as Settings;
const store =
  "s3" in settings
    ? new S3Store(new S3(settings.s3), settings.bucket, settings.prefix)
    : new FolderStore(settings.folder);
const worker = new Worker(settings.address, { blobs: new Blobs(store, { thresholdBytes: settings.thresholdBytes }) });
const version = "1.0.0";

worker.task("echo", { version }, (input) => input);
worker.task("scans.read", { version, input: z.object({ file: z.instanceof(Buffer) }) }, ({ file }) => ({
  sha256: createHash("sha256").update(file).digest("hex"),
  text: file.subarray(-2_000_000).toString("hex"),
}));
await worker.run();
