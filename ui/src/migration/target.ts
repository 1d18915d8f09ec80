// The options of a migration, named as in the API.

export interface MigrationTarget {
  /** Empty until one is chosen. */
  version: string;
  /** Absent for a redrive, which always migrates in place. */
  at?: "now" | "next_run";
  drop_compensations?: boolean;
  update_queued_tasks?: boolean;
}

/** The fields of a request, if a version is chosen. */
export function targetFields(target: MigrationTarget): MigrationTarget | undefined {
  const { version, at, drop_compensations, update_queued_tasks } = target;
  if (!version) return undefined;
  return {
    version,
    at,
    drop_compensations: (at !== "next_run" && drop_compensations) || undefined,
    update_queued_tasks: (at === "now" && update_queued_tasks) || undefined,
  };
}

/** The same as flags of a command. */
export function targetFlags(versionFlag: string, target: MigrationTarget): string[] {
  const { version, at, drop_compensations, update_queued_tasks } = targetFields(target) ?? {};
  return [
    ...(version ? [versionFlag, version] : []),
    ...(at === "next_run" ? ["--at-next-run"] : []),
    ...(drop_compensations ? ["--drop-compensations"] : []),
    ...(update_queued_tasks ? ["--update-queued-tasks"] : []),
  ];
}
