// Finds the signals of a consumer that has never had to wait for its queue, so that no signal has woken it there.
//
// Only the source text shows such a consumer: it is suspended in an item that it has taken. It may hold any signal of
// the run that background code has put into a collection.
import { takeAt, takeIn } from "./consumer-loops.js";
import { collectionsOf, receiversOf } from "./helper-code.js";
import type { Handling } from "./listeners.js";
import type { Replay } from "./replay.js";
import { mayRead } from "./source-text.js";
import type { Step } from "./step.js";
import type { Suspension } from "./unhandled-signals.js";

/** The signals that one piece of code has received. */
interface Producer {
  /** The variables that it changes. Undefined if it only overwrites them, as with a flag or a setting. */
  collections: string[] | undefined;
  handlings: Handling[];
}

export class BusyConsumers {
  readonly #producers = new Map<string, Producer>();

  constructor(private readonly replay: Replay) {}

  get hasSignals(): boolean {
    return this.#producers.values().some(({ collections }) => collections);
  }

  /** Takes a signal that the main code of the function has not waited for. */
  onSignal(step: Step, handling: Handling): void {
    const key = receiversOf(step);
    if (!this.#producers.has(key)) {
      const around = [this.#handler, ...step.chain().map(({ code }) => code)];
      this.#producers.set(key, { collections: collectionsOf(step, around), handlings: [] });
    }
    const { collections, handlings } = this.#producers.get(key)!;
    if (collections) handlings.push(handling);
  }

  /** The waits whose signals this stopped code may hold. Each of the `loops` is stopped between two iterations. */
  backlogOf(suspensions: Suspension[], loops: Step[], ending: Step): string[] {
    const consumers = [
      ...suspensions.map(({ place, work }) => ({ take: takeAt(place), work: work.owner, loop: undefined })),
      ...loops.map((loop) => ({ take: takeIn(String(loop.bodies[0])), work: undefined, loop })),
    ].filter(({ take }) => take);
    const waits = [];
    for (const { collections = [], handlings } of consumers.length > 0 ? this.#producers.values() : []) {
      const isOfProducer = (read: string): boolean => mayRead(read, collections, this.#handler);
      const readers = consumers.filter(({ take }) => take!.removes || take!.reads.some(isOfProducer));
      for (const handling of readers.length > 0 ? handlings : []) {
        const receivers = handling.work?.readers();
        if (handling.isOfMain(ending) || receivers?.has(this.replay.root.main!)) continue;
        const isOwn = ({ work, loop }: (typeof readers)[number]): boolean | undefined =>
          work ? receivers?.has(work) : handling.block.chain().includes(loop);
        if (!readers.every(isOwn)) waits.push(...handling.takers);
      }
    }
    return waits;
  }

  get #handler(): unknown {
    return Reflect.get(this.replay.definition, "handler");
  }
}

/** The running loops in this block whose code is in no iteration. */
export function loopsBetweenIterations(step: Step): Step[] {
  const open = [...(step.block?.open ?? [])];
  const isBetween = step.block && step.spec.kind === "repeat" && !step.code && !open.some(({ block }) => block);
  return isBetween ? [step] : open.flatMap(loopsBetweenIterations);
}
