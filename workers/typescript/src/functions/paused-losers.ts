// Lists the signal of a loser that has slept or read the clock with it, and has then ended without a reader.
//
// Such a signal cannot go back, because a replay without it would not request those recorded steps.
import { hasEndedUnread, isInMember, mayStore } from "./losers.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

const PAUSES = ["sleep", "sleep_until", "value"];

/** A signal that a member of a combinator has received. */
interface Held {
  wait: Step;
  /** The newest turn in which its code has run. */
  turn: number;
  pause?: Step;
}

export class PausedLosers {
  #held: Held[] = [];

  constructor(private readonly replay: Replay) {}

  onDelivery(step: Step, { error }: StepRecord): void {
    const { turn } = this.replay;
    if (this.#held.length > 0) {
      const mayStayUnread = ({ wait, pause }: Held): boolean =>
        !!pause && !!wait.parent!.block && (pause === step || !pause.isDelivered || hasEndedUnread(wait));
      this.#held = this.#held.filter(mayStayUnread);
      for (const held of this.#held) if (held.pause === step) held.turn = turn;
    }
    if (step.spec.kind === "await" && !error && isInMember(step) && !mayStore(step))
      this.#held.push({ wait: step, turn });
  }

  onRequest(step: Step): void {
    for (const held of this.#held.filter(({ turn }) => turn === this.replay.turn)) {
      if (PAUSES.includes(step.spec.kind)) held.pause = step;
      else this.#held.splice(this.#held.indexOf(held), 1);
    }
  }

  /** Call it before the entry that returns from the block, or continues as new. */
  onReturn(block: Step): void {
    for (const { wait, pause } of this.#held) {
      if (pause && wait.parent === block && hasEndedUnread(wait)) this.replay.unhandled.list(block, wait.key);
    }
  }
}
