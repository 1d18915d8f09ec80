import { blocksAround } from "./finished-blocks.js";
import type { StepRecord } from "./protocol.js";

/** Undelivered results, lowest `seq` first. It is a binary heap, because code can request steps in any order. */
export class ResultQueue {
  readonly #heap: StepRecord[] = [];

  get size(): number {
    return this.#heap.length;
  }

  push(result: StepRecord): void {
    const heap = this.#heap;
    let index = heap.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (heap[parent]!.seq <= result.seq) break;
      heap[index] = heap[parent]!;
      index = parent;
    }
    heap[index] = result;
  }

  /** The oldest result. The `inserted` steps hold back the others, unless a block around them has ended. */
  due(inserted?: Set<string>): StepRecord | undefined {
    if (!inserted) return this.#heap[0];
    const own = this.#heap.filter(({ step }) => [step, ...blocksAround(step)].some((key) => inserted.has(key)));
    if (own.length > 0) return own.reduce((first, next) => (next.seq < first.seq ? next : first));
    const blocks = new Set([...inserted].flatMap(blocksAround));
    return this.#heap.some(({ step }) => blocks.has(step)) ? this.#heap[0] : undefined;
  }

  /** Removes the result that is due. */
  take(inserted?: Set<string>): StepRecord | undefined {
    const due = this.due(inserted);
    if (due === this.#heap[0]) return this.pop();
    if (due) for (const other of this.#heap.splice(0)) if (other !== due) this.push(other);
    return due;
  }

  pop(): StepRecord | undefined {
    const heap = this.#heap;
    const [first, last] = [heap[0], heap.pop()];
    if (!last || heap.length === 0) return first;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.seq < heap[child]!.seq) child++;
      if (last.seq <= heap[child]!.seq) break;
      heap[index] = heap[child]!;
      index = child;
    }
    heap[index] = last;
    return first;
  }
}
