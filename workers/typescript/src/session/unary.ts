import type { DescMessage, MessageInitShape } from "@bufbuild/protobuf";
import { Channel, type Method } from "../channel.js";
import { messageOf, OrbitError } from "../errors.js";
import type { TlsOptions } from "../options.js";
import type { TokenSource } from "../token.js";
import { within } from "../wait.js";

interface UnaryOptions {
  addresses: Iterable<string>;
  tls?: TlsOptions;
  tokens: TokenSource;
  log: (message: string) => void;
}

/** The requests of a worker that has closed its stream. */
export class UnaryCalls {
  readonly #channels: Channel[];

  constructor(private readonly options: UnaryOptions) {
    this.#channels = [...options.addresses].map((address) => new Channel(address, options.tls));
  }

  /** Tries each node once. Returns false if none accepted the request in time. */
  async send<I extends DescMessage>(
    method: Method<I, DescMessage>,
    request: MessageInitShape<I>,
    timeoutMs: number,
  ): Promise<boolean> {
    const { tokens, log } = this.options;
    const tryNodes = async (): Promise<boolean> => {
      for (const channel of this.#channels) {
        try {
          const token = await tokens.read();
          await channel.unary(method, request, { timeoutMs, token }).catch(async (error: unknown) => {
            const fresh = error instanceof OrbitError && error.code === "UNAUTHENTICATED" ? await tokens.read() : token;
            if (fresh === token) throw error;
            await channel.unary(method, request, { timeoutMs, token: fresh });
          });
          return true;
        } catch (error) {
          log(`${method.name} failed at ${channel.address}: ${messageOf(error)}`);
        }
      }
      return false;
    };
    return (await within(timeoutMs, tryNodes())) ?? false;
  }

  close(): void {
    for (const channel of this.#channels) channel.close();
  }
}
