import type { Payloads } from "./blobs/transfer.js";
import { Execution } from "./execution.js";
import type { Failover } from "./failover.js";
import * as pb from "./gen/orbit/api/v1/orbit_pb.js";
import { decode } from "./json.js";
import { type CallOptions, checkInteger } from "./options.js";

const api = pb.OrbitService.method;
const INPUT_BYTES = 256 << 10;
const AT_MOST_ONCE = { idempotent: false };

/** A schedule needs `cron` or `interval`. Durations are written as in workflow documents, such as "12h". */
export interface ScheduleSettings {
  workflow: string;
  /** Defaults to the latest version at each occurrence. */
  version?: string;
  input?: unknown;
  cron?: string;
  /** IANA zone of `cron`. Defaults to UTC. */
  timezone?: string;
  interval?: string;
  overlap?: "skip" | "buffer_one" | "allow" | "cancel_running";
  /** After downtime, missed occurrences up to this age run. By default only the latest runs. */
  catchUpWindow?: string;
  jitter?: string;
  paused?: boolean;
  /** 1 (highest) to 5. */
  priority?: number;
  fairnessKey?: string;
}

/** An occurrence of a schedule. `reason` and `message` explain why no execution started. */
export interface Occurrence {
  scheduledAt: Date;
  /** The last time, if this stands for several skipped occurrences. */
  through?: Date;
  cause: string;
  outcome: string;
  executionId?: string;
  reason?: string;
  message?: string;
}

/** A list omits `settings.input`, and has only the newest of `recent`. */
export interface ScheduleState {
  id: string;
  settings: ScheduleSettings;
  revision: number;
  nextTimes: Date[];
  /** Ids of its running executions, up to the newest 20. */
  running: string[];
  /** The last 20 occurrences, newest first. */
  recent: Occurrence[];
  warnings: string[];
}

export interface BackfillOptions extends CallOptions {
  /** Also runs every occurrence that becomes due meanwhile. Needs cluster format 5. Nodes up to 0.8.0 ignore it. */
  keepLive?: boolean;
}

/** The handle of a schedule. An update, delete, trigger or backfill with an unknown outcome is not retried. */
export class Schedule {
  readonly id: string;
  readonly #nodes: Failover;
  readonly #payloads: Payloads;

  /** @internal */
  constructor(id: string, nodes: Failover, payloads: Payloads) {
    this.id = id;
    this.#nodes = nodes;
    this.#payloads = payloads;
  }

  /** Creates the schedule. If it exists with other settings, this needs `replace`. */
  async create(settings: ScheduleSettings, options: CallOptions & { replace?: boolean } = {}): Promise<ScheduleState> {
    const fields = await encodeSettings(settings, this.#payloads, options);
    const request = { ...fields, scheduleId: this.id, replace: options.replace };
    return scheduleState(await this.#nodes.call(api.createSchedule, request, options));
  }

  /** The settings, the next five times and the recent occurrences. */
  async state(options: CallOptions = {}): Promise<ScheduleState> {
    return scheduleState(await this.#nodes.call(api.getSchedule, { scheduleId: this.id }, options));
  }

  /** Changes the given settings; "" restores a default. A stale `revision` fails with SCHEDULE_CONFLICT. */
  async update(
    changes: Partial<ScheduleSettings>,
    options: CallOptions & { revision?: number } = {},
  ): Promise<ScheduleState> {
    const revision = options.revision === undefined ? undefined : BigInt(options.revision);
    const request = { ...(await encodeSettings(changes, this.#payloads, options)), scheduleId: this.id, revision };
    return scheduleState(await this.#nodes.call(api.updateSchedule, request, options, AT_MOST_ONCE));
  }

  /** Deletes the schedule. Its executions continue. */
  async delete(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.deleteSchedule, { scheduleId: this.id }, options, AT_MOST_ONCE);
  }

  /** Pauses the schedule, and discards its waiting occurrences and backfills. */
  async pause(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.pauseSchedule, { scheduleId: this.id }, options);
  }

  /** Resumes the schedule. Occurrences during the pause are skipped. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.resumeSchedule, { scheduleId: this.id }, options);
  }

  /** Starts an execution now, even if the schedule is paused or has one running. */
  async trigger(options: CallOptions = {}): Promise<Execution> {
    const { executionId } = await this.#nodes.call(api.triggerSchedule, { scheduleId: this.id }, options, AT_MOST_ONCE);
    return new Execution(executionId, this.#nodes, this.#payloads, true);
  }

  /** Queues the past occurrences at or after `since` and before `until`, and returns their number. */
  async backfill(since: Date, until: Date, options: BackfillOptions = {}): Promise<number> {
    const { keepLive } = options;
    const request = { scheduleId: this.id, from: since.toISOString(), to: until.toISOString(), keepLive };
    return Number((await this.#nodes.call(api.backfillSchedule, request, options, AT_MOST_ONCE)).occurrences);
  }
}

/** The settings that have the same form in the SDK and in protobuf messages. */
const PLAIN = [
  "workflow",
  "version",
  "cron",
  "timezone",
  "interval",
  "overlap",
  "catchUpWindow",
  "jitter",
  "paused",
  "priority",
  "fairnessKey",
] as const;
type PlainSettings = Omit<ScheduleSettings, "input">;

async function encodeSettings(
  { input, ...plain }: Partial<ScheduleSettings>,
  payloads: Payloads,
  { signal }: CallOptions,
): Promise<Partial<PlainSettings> & { input?: Uint8Array }> {
  // A misspelled `timeZone` would otherwise run the schedule in UTC.
  const unknown = Object.keys(plain).find((name) => !PLAIN.some((known) => known === name));
  if (unknown) throw new TypeError(`unknown schedule setting "${unknown}"; use input, ${PLAIN.join(", ")}`);
  if (plain.priority !== undefined) checkInteger("priority", plain.priority, 1, 5);
  return { ...plain, input: input === undefined ? undefined : await payloads.encode(input, signal, INPUT_BYTES) };
}

export function scheduleState(schedule: pb.Schedule): ScheduleState {
  const plain = Object.fromEntries(PLAIN.map((name) => [name, schedule[name]])) as PlainSettings;
  return {
    id: schedule.scheduleId,
    settings: { ...plain, input: decode(schedule.input) ?? undefined },
    revision: Number(schedule.revision),
    nextTimes: schedule.nextAtMs.map((time) => new Date(Number(time))),
    running: schedule.running,
    recent: schedule.recent.map(occurrence),
    warnings: schedule.warnings,
  };
}

function occurrence(entry: pb.ScheduleOccurrence): Occurrence {
  const { scheduledAtMs, throughMs, cause, outcome, executionId, reason, message } = entry;
  const through = throughMs === undefined ? undefined : new Date(Number(throughMs));
  return { scheduledAt: new Date(Number(scheduledAtMs)), through, cause, outcome, executionId, reason, message };
}
