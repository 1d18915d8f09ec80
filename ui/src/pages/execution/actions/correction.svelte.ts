// The corrected workflow input of a redrive or rerun.

import { formatJson, jsonError, parseJson } from "../../../lib/json";

/** A command line names a file instead of a longer input. */
const INLINE_LENGTH_MAX = 500;

export class Correction {
  enabled = $state(false);
  /** Unset until the current input has loaded. */
  text = $state<string>();
  changesCompensations = $state(false);

  readonly #input = $derived(this.enabled && this.text && !jsonError(this.text) ? parseJson(this.text) : null);
  /** False while a wanted input is missing. The node would take `null` as no correction, and use the old input. */
  readonly isComplete = $derived(!this.enabled || this.#input !== null);

  /** The fields of a request. */
  get fields() {
    return this.enabled ? { input: this.#input, change_compensations: this.changesCompensations } : undefined;
  }

  /** The same as flags of a command. */
  get flags(): string[] {
    if (!this.enabled) return [];
    const json = formatJson(this.#input);
    return [
      `--input=${this.isComplete && json.length <= INLINE_LENGTH_MAX ? json : "@corrected.json"}`,
      ...(this.changesCompensations ? ["--change-compensations"] : []),
    ];
  }
}
