// Finds the loops that are stopped at a step. Any of them may be the consumer of a queue that the SDK does not know.
//
// Once there is one, a publication does not show that a stored signal is handled. The signal gets a trial, in which the
// loop's unfinished work, and what its bodies can reach, are no evidence either.
import { runningWork, type Work } from "./beneficiaries.js";
import { loopAt } from "./consumer-loops.js";
import { namePath } from "./finished-blocks.js";
import { isOwnStep } from "./journal.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";
import { ACTIONS, type StoppedStep } from "./transcript.js";
import type { Suspension } from "./unhandled-signals.js";

interface Loop {
  /** The promise of its function, or of its `repeat`. */
  work: Work;
  /** The steps at which it is stopped. */
  steps: Step[];
  /** It has received a signal in this round. */
  hasSignal: boolean;
}

export class StoppedLoops {
  /** By the name path of each step. */
  readonly #stopped = new Map<string, Loop & { step: Step }>();
  /** True for code that has waited for a signal before its first effect. */
  readonly #beginsWithWait = new WeakMap<Work, boolean>();

  constructor(private readonly replay: Replay) {}

  onRequest(step: Step): void {
    // A loop that comes back to its step has only given up one round, as after a time limit.
    if (this.#stopped.size > 0) this.#stopped.delete(namePath(step.key));
    const isWait = this.#isWait(step);
    if (!isWait && !ACTIONS.includes(step.spec.kind)) return;
    for (let it of [runningWork(), ...step.chain().map(({ work }) => work)]) {
      for (; it && !this.#beginsWithWait.has(it); it = it.creator) this.#beginsWithWait.set(it, isWait);
    }
  }

  /** Call it before the block is left. `dependentsOf` gives the promises that wait for one. */
  onStop(block: Step, suspensions: Suspension[], dependentsOf: (work: Work) => Map<Work, unknown>): void {
    if (this.replay.options.isTrial) return;
    const looping = suspensions.filter(({ place }) => loopAt(place));
    const open = openSteps(block);
    const leaves = open.filter(isLeaf);
    const awaited = Map.groupBy(
      (looping.length > 0 ? open : []).flatMap((step) =>
        [...(step.work ? dependentsOf(step.work).keys() : [])].map((work) => ({ step, work })),
      ),
      ({ work }) => work,
    );
    const loops: Loop[] = [];
    for (const { work, place, cause } of looping) {
      const steps = awaited.get(work)?.flatMap(({ step }) => leavesOf(step));
      const woken = [...(cause?.handling.idlePlaces ?? [])];
      // A known consumer is idle where a signal has woken it.
      if (!cause?.isOfListener && woken.includes(place) && !steps?.some(this.#isWait)) continue;
      loops.push({
        work: work.owner,
        // A semaphore may limit the tasks that it starts for its items.
        steps: steps ?? leaves.filter((it) => !it.isLoser && !this.#isWait(it) && isOf(it, work.owner)),
        hasSignal: woken.some((it) => loopAt(it) === loopAt(place)),
      });
    }
    for (const repeat of [block, ...open].filter(({ spec, work }) => spec.kind === "repeat" && work)) {
      const steps = leavesOf(repeat);
      const hasSignal = steps.some(({ handling }) => handling?.block.chain().includes(repeat));
      loops.push({ work: repeat.work!, steps, hasSignal });
    }
    const isListener = ({ work, steps, hasSignal }: Loop): boolean =>
      !!this.#beginsWithWait.get(work) && (hasSignal || steps.some(this.#isWait));
    for (const loop of loops.filter((it) => !isListener(it))) {
      for (const step of loop.steps) this.#stopped.set(namePath(step.key), { ...loop, step });
    }
  }

  /** True if a stopped loop may have been about to take the signal of this wait from its receiver. */
  mayConsume(wait: Step): boolean {
    return this.#known().some(({ work }) => !wait.work?.readers().has(work));
  }

  hasRequested(step: Step): boolean {
    return this.#known().some(({ work }) => isOf(step, work));
  }

  steps(): StoppedStep[] {
    return this.#known().map(({ step, steps, work }) => {
      const path = namePath(step.key);
      const own = [...this.replay.transcript.steps.values()].filter((it) => isOf(it, work));
      const previous = own.findLastIndex((it) => it.isDelivered && it.turn < step.turn && namePath(it.key) === path);
      const keys = new Set(steps.flatMap((it) => it.chain()).map(({ key }) => key));
      return { key: step.key, keys, round: own.slice(previous + 1).map(({ key }) => key) };
    });
  }

  /** A test compares its run with replays that enter no finished block, and so cannot see the loops in one. */
  #known(): (Loop & { step: Step })[] {
    const isHidden = (step: Step): boolean => step.parent!.chain().some(({ hasResult }) => hasResult);
    return [...this.#stopped.values()].filter(({ step }) => !(this.replay.options.sendsInlineInputs && isHidden(step)));
  }

  readonly #isWait = (step: Step): boolean => step.spec.kind === "await" || this.replay.listeners.hasWaits(step);
}

function openSteps({ block }: Step): Step[] {
  const open = [...(block?.open ?? [])].filter(({ key, isCancelled }) => !isCancelled && !isOwnStep(key));
  return open.flatMap((step) => [step, ...openSteps(step)]);
}

/** False for a block whose code waits for an event, which is no step. */
const isLeaf = ({ block, code }: Step): boolean => !block || (!code && block.open.size === 0);

const leavesOf = (step: Step): Step[] => [step, ...openSteps(step)].filter(isLeaf);

/** True if this code has requested the step, itself or through the functions and blocks that it has begun. */
function isOf(step: Step, code: Work): boolean {
  for (const { work } of step.chain()) for (let it = work; it; it = it.creator) if (it === code) return true;
  return false;
}
