// The reference to a blob, in the format that the SDKs share.
import { createHash } from "node:crypto";

/** A stored field, as a workflow or a durable function sees it. */
export interface BlobRef {
  /** The SHA-256 of the content, in lower-case hex. */
  readonly $blob: string;
  readonly size: number;
  readonly type: "bytes" | "json";
}

/** True if the value is exactly a reference. */
export function isBlobRef(value: unknown): value is BlobRef {
  if (!isContainer(value) || !("$blob" in value) || Object.keys(value).length !== 3) return false;
  const { $blob: name, size, type } = value as BlobRef;
  const hasName = typeof name === "string" && /^[0-9a-f]{64}$/.test(name);
  return hasName && Number.isSafeInteger(size) && size >= 0 && (type === "bytes" || type === "json");
}

export function nameOf(data: Uint8Array): string {
  return createHash("sha256").update(data).digest("hex");
}

export function isContainer(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

/** Converts the members of an array or object. If none changes, it returns the original. */
export function mapMembers(container: object, convert: (member: unknown) => unknown): object {
  const members: unknown[] = Array.isArray(container) ? container : Object.values(container);
  const converted = members.map((member) => convert(member));
  if (converted.every((member, index) => Object.is(member, members[index]))) return container;
  if (Array.isArray(container)) return converted;
  return Object.fromEntries(Object.keys(container).map((key, index) => [key, converted[index]]));
}
