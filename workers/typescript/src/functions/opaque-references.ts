// A function holds references where its inferred types promise content. `rows.length` must not be silently undefined.
import { isBlobRef, isContainer, mapMembers } from "../blobs/reference.js";

/** `await` and JSON.stringify probe these. */
const PROBED = ["then", "toJSON"];

const OPAQUE: ProxyHandler<object> = {
  get(reference, key): unknown {
    const readsContent =
      typeof key === "symbol"
        ? key === Symbol.iterator || key === Symbol.toPrimitive
        : key === "toString" || !(key in reference || PROBED.includes(key));
    if (!readsContent) return Reflect.get(reference, key);
    throw new TypeError(`a function cannot read ${String(key)} of a field in the blob store; pass the field to a step`);
  },
};

/** Wraps the references in a value for which the code has no schema. */
export function opaque(value: unknown): unknown {
  if (isBlobRef(value)) return new Proxy(value, OPAQUE);
  return isContainer(value) ? mapMembers(value, opaque) : value;
}
