// Runs the trials that show whether a signal has had an effect. `PendingSignals` chooses those at the end of a block.
//
// Such trials also find an input of `continueAsNew` that the code has copied before a busy listener has changed it, and
// a stored signal of a loser that the next round needs.
import { attempt } from "../errors.js";
import { stringify } from "../json.js";
import { isOwnStep } from "./journal.js";
import type { Replay } from "./replay.js";
import type { ReplayOptions } from "./replay-options.js";
import { functionAt } from "./source-syntax.js";
import { writesOuterVariable } from "./source-text.js";
import type { Step } from "./step.js";
import { SignalTrial, type Variation } from "./transcript.js";

/** Yields variations, and gets the finished trial of each. */
export type Search<T> = Generator<Variation, T, SignalTrial>;

/** An input of `continueAsNew` that is not a function. */
interface PlainInput {
  json?: string;
  source: string;
  /** The step whose result has led to the call. */
  cause?: Step;
  /** The code of a listener that has gone on since then seems to change an outer variable. */
  hasWriter: boolean;
}

export class SignalTrials {
  /** It takes all turns of the activation until it ends. */
  current?: SignalTrial;
  #search?: Search<void>;
  #last?: Step;
  #plain?: PlainInput;

  constructor(
    private readonly replay: Replay,
    private readonly createReplay: (options: Partial<ReplayOptions>) => Replay,
  ) {}

  onDelivery(step: Step): void {
    const place = this.#plain && step.isOfListener && step.handling?.place;
    if (place && writesOuterVariable(functionAt(place))) this.#plain!.hasWriter = true;
    if (step.parent === this.replay.root && !isOwnStep(step.key)) this.#last = step;
  }

  onPlainInput(input: unknown, source: string): void {
    if (!this.replay.hasSignals || input === undefined || input === null) return;
    this.#plain ??= { json: attempt(() => stringify(input)), source, cause: this.#last, hasWriter: false };
  }

  /** Precedes the entry that ends the block with this result or next input. False while trials need further turns. */
  mayEnd(block: Step, action: "return" | "continue", value: unknown): boolean {
    const { options, pending, transcript } = this.replay;
    const outcome = (): string => `${action} ${attempt(() => stringify(value))}`;
    if (options.signalTrial?.block === block.key) {
      options.signalTrial.outcome = outcome();
      return false;
    }
    if (options.isTrial || block.isPast) return true;
    // Only a new replay has all results for the trial.
    if (!block.parent && !transcript.isComplete && pending.areStoredIn(block)) this.replay.needsRestart = true;
    if (this.current || this.replay.needsRestart) return false;
    if ((this.#plain && action === "continue") || pending.existIn(block))
      this.#begin(this.#end(block, outcome()), block);
    return !this.current;
  }

  /** Gives back the signal of a loser if, without it, the code requests the same steps up to now. */
  giveBackIfIdle(wait: Step): void {
    const { replay } = this;
    if (wait.parent === replay.root && replay.transcript.has(wait)) return this.#begin(this.#giveBackIfIdle(wait));
    replay.warn(`${wait.toString()} has taken the signal ${wait.spec.target} after losing a race, and keeps it`);
  }

  /** Returns true after the last turn of the last trial. */
  endTurn(): boolean {
    const trial = this.current!;
    if (!trial.endTurn()) this.#advance(trial.block, trial);
    return !this.current;
  }

  #begin(search: Search<void>, block?: Step): void {
    this.#search = search;
    this.#advance(block?.key);
  }

  #advance(block: string | undefined, finished?: SignalTrial): void {
    const { transcript, journal } = this.replay;
    const next = this.#search!.next(finished!);
    this.current = undefined;
    if (next.done) return;
    this.current = new SignalTrial(transcript, next.value, block, (signalTrial) => this.createReplay({ signalTrial }));
    this.current.replay.journal.addPast([...journal.ownSteps.values()]);
  }

  *#giveBackIfIdle(wait: Step): Search<void> {
    const { replay } = this;
    if (replay.pending.mayBeReadByClosure(wait)) return;
    const trial = yield { omitted: [wait.key] };
    if (!trial.matches(undefined) || openSteps(trial.replay, wait) !== openSteps(replay, wait)) return;
    replay.entries.push({ action: "cancel", step: wait.key, seen: 0 });
    replay.needsRestart = true;
  }

  *#end(block: Step, outcome: string): Search<void> {
    const { replay } = this;
    const plain = block.parent ? undefined : this.#plain;
    if (plain) this.#plain = undefined;
    if (!plain || !(yield* this.#isStale(plain, outcome))) return yield* replay.pending.settle(block, outcome);
    replay.invalid(
      `continueAsNew at ${plain.source} took its input before a listener had finished and changed a variable, so ` +
        "the next run could lack that change; pass a function, as in ctx.continueAsNew(() => balance), which is " +
        "called when the listeners are idle",
    );
  }

  /** True if the code has another input when the listeners finish first, or a listener's change is not in it. */
  *#isStale({ json, cause, hasWriter }: PlainInput, outcome: string): Search<boolean> {
    if (hasWriter && `continue ${json}` === outcome) return true;
    if (!cause || cause === this.#last || !this.replay.transcript.has(cause)) return false;
    if (!(yield {}).matches(outcome)) return false;
    const other = (yield { moved: [cause.key] }).outcome;
    return !!other?.startsWith("continue") && other !== outcome;
  }
}

function openSteps({ root }: Replay, omitted: Step): string {
  const steps = [...(root.block?.open ?? [])].filter(({ key }) => !isOwnStep(key) && key !== omitted.key);
  return JSON.stringify(steps.map(({ key, spec }) => `${key} ${spec.digest}`).sort());
}
