// Divides a value into a payload and its blobs, without I/O.
// A repeated start must produce the same payload, so these rules must not change. The Python SDK has the same ones.
import { types } from "node:util";
import { canonical, decode, encode } from "../json.js";
import { type BlobRef, isContainer, mapMembers, nameOf } from "./reference.js";

/** A value up to this size moves only with its container. */
export const SMALL_BYTES = 1024;
/** A payload shrinks to this fraction of the threshold, so that a workflow can combine several. */
const SHRINK_FACTOR = 8;

export class Split {
  readonly blobs = new Map<string, Uint8Array>();
  readonly payload: Uint8Array;
  totalBytes = 0;

  constructor(value: unknown, threshold: number) {
    this.payload = encode(this.#moveBinary(value));
    if (this.payload.length > threshold) {
      const budget = Math.max(Math.floor(threshold / SHRINK_FACTOR), SMALL_BYTES);
      this.payload = encode(this.#shrink(decode(this.payload), budget));
    }
  }

  #move(data: Uint8Array, type: BlobRef["type"]): BlobRef {
    const name = nameOf(data);
    this.blobs.set(name, data);
    this.totalBytes += data.length;
    return { $blob: name, size: data.length, type };
  }

  /** A replacer would come too late: a Buffer's toJSON first turns it into an array of numbers. */
  #moveBinary(value: unknown): unknown {
    if (types.isAnyArrayBuffer(value)) return this.#moveBinary(new Uint8Array(value));
    // It is copied, because the caller may reuse its buffer during the write.
    if (types.isUint8Array(value)) return this.#move(Buffer.from(value), "bytes");
    if (!isContainer(value)) return value;
    const { toJSON } = value as { toJSON?: unknown };
    const plain: unknown = typeof toJSON === "function" ? toJSON.call(value) : value;
    if (plain === value) return mapMembers(value, (member) => this.#moveBinary(member));
    const moved = this.#moveBinary(plain);
    return moved === plain ? value : moved;
  }

  #shrink(value: unknown, budget: number): unknown {
    const json = canonical(value);
    const size = Buffer.byteLength(json);
    if (size <= budget) return value;
    if (isContainer(value)) {
      const sizes = Object.values(value).map((member) => Buffer.byteLength(canonical(member)));
      const share = shareOf(sizes, budget - size + sizes.reduce((sum, next) => sum + next, 0));
      if (share >= SMALL_BYTES) return mapMembers(value, (member) => this.#shrink(member, share));
    }
    return this.#move(Buffer.from(json), "json");
  }
}

/** The largest size per member with which all fit into `room`. */
function shareOf(sizes: number[], room: number): number {
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(room / (sizes.length - index));
    if (size > share) return share;
    room -= size;
  }
  return 0;
}
