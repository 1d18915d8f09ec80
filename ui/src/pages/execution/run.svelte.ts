// The run that the page shows. Only its explanation follows the stream; the rest reloads when that changes.

import { createContext, untrack } from "svelte";
import type { WorkflowDocument } from "../../graph/document";
import { get, type Query } from "../../lib/api";
import { formatArguments, orbit } from "../../lib/cli";
import { resource, type Resource } from "../../lib/resource.svelte";
import { route } from "../../lib/router.svelte";
import type { Explanation } from "../../lib/schemas";
import { canCall } from "../../lib/session.svelte";
import { isPossible, operationOf, type Action } from "./actions/rules";
import { watchLedgers, type Ledgers } from "./effects/watch.svelte";
import { LiveUpdates } from "./live.svelte";
import { hasFailedWith, indexSteps } from "./steps";

const POLL_MS = 2000;
/** Shortest pause between reloads. All events within it share one. */
const CATCH_UP_MS = 500;
/** Durations, workers, limits, children and migrations change without an event. */
const LIVE_POLL_MS = 5000;
/** A finished execution can still be redriven or deleted. */
const FINISHED_POLL_MS = 10_000;
const ANNOTATION_TYPES = ["migration", "migration_refused", "rerun"];

/** State shared by the page's components. Most fields are valid only once `source` has data. */
export class Run {
  readonly id: string;
  readonly path: string;
  readonly source: Resource<Explanation>;
  readonly document: Resource<WorkflowDocument | undefined>;
  readonly live: LiveUpdates;
  /** The ledgers of all runs and descendants. */
  readonly effects: Resource<Ledgers | undefined>;
  /** The action whose dialog is open. */
  action = $state.raw<Action>();

  /** The run number in the URL. Without one, the page follows continue-as-new. */
  readonly pinned = $derived(route.query.get("run") || undefined);
  readonly explanation = $derived.by(() => this.source.data as Explanation);
  readonly summary = $derived(this.explanation?.summary);
  readonly number = $derived(this.summary.run);
  /** Distinguishes runs, also after an id has been reused. */
  readonly identity = $derived(`${this.number}:${this.summary.created_at_ms}`);
  /** Changes with each event, and without one after a migration or when the reason of a wait changes. */
  readonly revision = $derived(
    `${this.explanation.last_seq}:${this.summary.version}:${this.explanation.units?.map((unit) => unit.wait?.reason)}`,
  );
  readonly steps = $derived(this.explanation.steps ?? []);
  readonly annotations = $derived(
    this.explanation.annotations?.filter(({ type }) => ANNOTATION_TYPES.includes(type)) ?? [],
  );
  readonly endMs = $derived(
    this.summary.finished_at_ms ?? Math.max(this.explanation.as_of_ms, this.summary.updated_at_ms),
  );
  readonly isLatest = $derived(this.number === this.explanation.latest_run);
  readonly missing = $derived.by(() => this.source.error?.code === "NOT_FOUND");
  readonly definitions = $derived.by(() => indexSteps(this.document.data));
  readonly isExpectedFailure = $derived.by(() => hasFailedWith(this.summary, this.document.data?.expected_failures));
  readonly documentPath = $derived(
    this.summary && `workflows/${this.summary.workflow}/${encodeURIComponent(this.summary.version)}`,
  );

  constructor(id: string) {
    this.id = id;
    this.path = `executions/${encodeURIComponent(id)}`;
    this.source = resource((signal) => get(`${this.path}/explanation`, { run: this.pinned }, signal), {
      intervalMs: () => this.#pollMs(),
    });
    this.live = new LiveUpdates(this);
    this.effects = watchLedgers(this);
    this.document = resource(async (signal) =>
      this.documentPath && canCall("workflow") ? get<WorkflowDocument>(this.documentPath, {}, signal) : undefined,
    );
  }

  #pollMs(): number | undefined {
    if (this.missing || !this.summary) return undefined;
    if (this.summary.finished_at_ms) return FINISHED_POLL_MS;
    if (this.source.error) return POLL_MS;
    if (this.live.isAhead) return CATCH_UP_MS;
    return this.live.connected ? LIVE_POLL_MS : POLL_MS;
  }

  /** Reads a route below the execution, for this run. */
  get<T>(name: string, query: Query, signal?: AbortSignal): Promise<T> {
    return get(`${this.path}/${name}`, { run: this.number, ...query }, signal);
  }

  /** A resource that also reloads after `revision` changes. A busy run does not interrupt a load in flight. */
  watch<T>(loader: (signal: AbortSignal) => Promise<T>, revision: () => unknown = () => this.revision): Resource<T> {
    let loaded: unknown;
    const result = resource((signal) => {
      loaded = untrack(revision);
      return loader(signal);
    });
    $effect(() => {
      if (!result.loading && revision() !== loaded) void result.refresh();
    });
    return result;
  }

  /** True if the caller may take the action, and the run's state allows it. */
  allows(action: Action): boolean {
    if (action.kind === "signal" && this.document.data && !Object.keys(this.document.data.signals ?? {}).length)
      return false;
    return !this.missing && canCall(operationOf(action)) && isPossible(action, this.explanation);
  }

  /** The command line `orbit VERB ID OPERANDS FLAGS`. */
  command(verb: string, flags: string[] = [], operands: string[] = []): string {
    return `${orbit()} ${verb} ${formatArguments([this.id, ...operands], flags)}`;
  }

  /** The command line of a verb that can read an earlier run. */
  readCommand(verb: string, ...operands: string[]): string {
    return this.command(verb, this.isLatest ? [] : ["--run", String(this.number)], operands);
  }
}

export const [getRun, setRun] = createContext<Run>();
