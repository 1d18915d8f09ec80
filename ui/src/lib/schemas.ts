// The types of the API: the generated ones, and those that the OpenAPI document leaves open.

import type * as api from "../gen/openapi";
import type { Json } from "./json";

export type * from "../gen/openapi";

type AnnotationOf<Type, Field extends keyof api.Annotation> = api.Annotation &
  Required<Pick<api.Annotation, Field>> & { type: Type };

/** A fact that is stored beside the history. It follows the event `seq`, which is 0 at the start of the run. */
export type Annotation =
  | AnnotationOf<"migration", "from_version" | "version">
  | AnnotationOf<"migration_refused", "version" | "message">
  | AnnotationOf<"rerun", "origin_execution_id" | "origin_run" | "from_step">;

export interface Explanation extends api.Explanation {
  annotations: Annotation[];
}

/** The description of a step that a function has added. */
export interface StepSpec {
  kind: string;
  target?: string;
  source?: string;
  excerpt?: string;
  /** The key that the code has given the step. */
  label?: string;
}

export interface HistoryEvent extends Pick<api.Event, "seq" | "timestamp_ms" | "type"> {
  step?: string;
  spec?: StepSpec;
  attempt?: number;
  error?: api.ErrorMessage;
  unknown?: boolean;
  reason?: string;
  worker_id?: string;
  queue?: { task: string };
  child?: { id: string };
  signal?: string | { name: string };
  signal_seq?: number;
  payload?: Json;
  input?: Json;
  /** The new item of `ItemCorrected`. Without one, the list now ends before the element `step`. */
  item?: Json;
  /** The attributes that a step has set. A null value clears one. */
  attributes?: Json;
  reply_to?: string;
  delay_ms?: number;
  fire_at_ms?: number;
  action?: string;
  compensation?: string;
}

export interface HistoryPage extends Omit<api.History, "events" | "annotations"> {
  annotations?: Annotation[];
  events: HistoryEvent[];
}

/** The data of a server-sent event. */
export interface ExecutionUpdate {
  kind: string;
  run: number;
  seq: number;
  event?: HistoryEvent;
  unit?: string;
  details?: Json;
}
