// The keys of an agent's steps. Running executions depend on them, and so do the idempotency keys of tools.
// A provider's call ids are not part of a key, because a request that is repeated after a restore gets new ones.
import type { StepFailed } from "../functions/context.js";
import { stepId } from "../functions/names.js";
import { scope } from "../scope.js";

export interface ToolCall {
  tool: string;
  id: string;
  /** The arguments as the model has sent them. Validation can add random defaults. */
  input: unknown;
}

export function stepNameOf(tool: string): string {
  return stepId(`tool_${tool}`);
}

/** The model requests of one scope, and the tool calls in their responses. */
export class Turns {
  #count = 0;
  readonly #calls = new Map<string, { label: string; input: unknown }>();
  readonly #uses = new Map<string, number>();
  readonly #unknown = new Map<string, StepFailed>();

  /** Returns the key of a request that answers these call ids, unless one has an unknown outcome. */
  begin(answered: readonly string[]): string {
    for (const id of answered) {
      const failure = this.#unknown.get(id);
      if (failure) throw failure;
    }
    return `turn ${++this.#count}`;
  }

  noteCalls(turn: string, calls: readonly ToolCall[]): void {
    const positions = new Map<string, number>();
    for (const { tool, id, input } of calls) {
      this.#calls.set(`${tool} ${id}`, { label: `${turn}, call ${increment(positions, stepNameOf(tool))}`, input });
      this.#unknown.delete(id);
    }
  }

  noteFailure(call: ToolCall, failure: StepFailed): void {
    if (failure.unknown) this.#unknown.set(call.id, failure);
  }

  /** The key and the input of a call's step. A call that an earlier scope has requested is in no response. */
  identify(call: ToolCall): { key: string; input: unknown } {
    const { label = `turn ${this.#count}`, input = call.input } = this.#calls.get(`${call.tool} ${call.id}`) ?? {};
    const uses = increment(this.#uses, `${stepNameOf(call.tool)} ${label}`);
    return { key: uses === 1 ? label : `${label}, run ${uses}`, input };
  }
}

const turnsByScope = new WeakMap<object, Turns>();

/** Each scope counts for itself, because a replay skips the code of finished ones. */
export function currentTurns(): Turns {
  const block = scope.getStore()?.code?.step;
  if (!block) throw new Error("only the code of a durable function has turns");
  const turns = turnsByScope.get(block) ?? new Turns();
  turnsByScope.set(block, turns);
  return turns;
}

function increment(counts: Map<string, number>, name: string): number {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  return count;
}
