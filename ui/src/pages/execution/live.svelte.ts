// The stream of the run that the page shows. Events only tell that the explanation is out of date.

import { untrack } from "svelte";
import { on } from "svelte/events";
import { SvelteMap } from "svelte/reactivity";
import type { Json } from "../../lib/json";
import type { ExecutionUpdate } from "../../lib/schemas";
import { canCall, session } from "../../lib/session.svelte";
import { subscribe } from "../../lib/stream";
import type { Run } from "./run.svelte";

export class LiveUpdates {
  connected = $state(false);
  /** The latest heartbeat details of running tasks, by unit key. */
  readonly heartbeats = new SvelteMap<string, Json>();
  /** True if the stream has had events that the explanation lacks. */
  readonly isAhead: boolean = $derived.by(() => this.#seq > this.#run.explanation.last_seq);

  #run: Run;
  #seq = $state(0);
  #hidden = $state(document.hidden);
  /** The identity of the run to follow, if any. */
  #followed = $derived.by(() => {
    // Over HTTP/1.1, all tabs share six connections. Hidden tabs would use them up.
    if (this.#hidden || session.needsSignIn || !canCall("streamExecution")) return undefined;
    const { summary, missing } = this.#run;
    return summary && !summary.finished_at_ms && !missing ? this.#run.identity : undefined;
  });

  constructor(run: Run) {
    this.#run = run;
    $effect(() => on(document, "visibilitychange", () => (this.#hidden = document.hidden)));
    $effect(() => (this.#followed ? untrack(() => this.#follow()) : undefined));
  }

  #follow(): () => void {
    const { path, number } = this.#run;
    const stop = subscribe<ExecutionUpdate>(`${path}/stream`, {
      query: () => ({ run: number, from: this.#run.explanation.last_seq + 1, omit_payloads: true }),
      onopen: () => {
        this.#reset();
        this.connected = true;
      },
      onmessage: (update) => {
        // The next run gets a stream of its own once the page shows it.
        if (update.run === number) this.#apply(update);
      },
      onclose: () => (this.connected = false),
    });
    return () => {
      stop();
      this.#reset();
    };
  }

  #apply({ kind, seq, event, unit, details = null }: ExecutionUpdate): void {
    if (kind === "heartbeat" && unit) this.heartbeats.set(unit, details);
    if (kind === "event" && event) {
      this.#seq = seq;
      this.heartbeats.delete(event.step ?? "");
    }
  }

  #reset(): void {
    this.connected = false;
    this.#seq = 0;
    this.heartbeats.clear();
  }
}
