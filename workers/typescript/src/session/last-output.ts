/** The default payload limit, and room for a token. Pages that are never written use no memory. */
export const LAST_OUTPUT_BYTES = (2 << 20) + 4_096;
/** The end offsets of the token and of the output. */
const HEADER_BYTES = 8;

/**
 * The last output that function code has seen before it was sent. The session thread reads it only if that code never
 * yields. Shared memory saves a message for each step.
 */
export class LastOutput {
  readonly #bytes: Buffer;

  constructor(memory: SharedArrayBuffer) {
    this.#bytes = Buffer.from(memory);
  }

  /** Returns false if the output does not fit. */
  save(token: string, output: Uint8Array): boolean {
    const start = HEADER_BYTES + Buffer.byteLength(token);
    if (start + output.length > this.#bytes.length) return false;
    this.#bytes.writeUInt32LE(start, 0);
    this.#bytes.writeUInt32LE(start + output.length, 4);
    this.#bytes.write(token, HEADER_BYTES);
    this.#bytes.set(output, start);
    return true;
  }

  /** The token is empty if nothing was saved. */
  read(): { token: string; output: Uint8Array } {
    const [start, end] = [this.#bytes.readUInt32LE(0), this.#bytes.readUInt32LE(4)];
    const token = this.#bytes.toString("utf8", HEADER_BYTES, start);
    return { token, output: new Uint8Array(this.#bytes.subarray(start, end)) };
  }
}
