// The sections of the UI, with their pages. All are in one bundle, so no page waits for its code.

import type { Component } from "svelte";
import type { IconName } from "../lib/icons";
import { can, canCall } from "../lib/session.svelte";
import Batch from "../pages/batches/Batch.svelte";
import Batches from "../pages/batches/Batches.svelte";
import Changes from "../pages/changes/Changes.svelte";
import Cluster from "../pages/cluster/Cluster.svelte";
import Execution from "../pages/execution/Execution.svelte";
import Executions from "../pages/executions/Executions.svelte";
import Limit from "../pages/limits/Limit.svelte";
import Limits from "../pages/limits/Limits.svelte";
import Overview from "../pages/overview/Overview.svelte";
import Queues from "../pages/queues/Queues.svelte";
import Schedule from "../pages/schedules/Schedule.svelte";
import Schedules from "../pages/schedules/Schedules.svelte";
import Webhook from "../pages/webhooks/Webhook.svelte";
import Webhooks from "../pages/webhooks/Webhooks.svelte";
import Workflow from "../pages/workflows/Workflow.svelte";
import Workflows from "../pages/workflows/Workflows.svelte";

export interface PageRoute {
  /** The caller needs one of these actions. */
  actions: string[];
  /** An operation that the caller needs too. An older node does not have it. */
  operation?: string;
  Content: Component<{ id: string }> | Component<Record<string, never>>;
}

interface Section {
  path: string;
  label: string;
  icon: IconName;
  index: PageRoute;
  detail?: PageRoute;
}

export const SECTIONS: Section[] = [
  {
    path: "",
    label: "Overview",
    icon: "overview",
    index: { actions: ["list"], Content: Overview },
  },
  {
    path: "executions",
    label: "Executions",
    icon: "list",
    index: { actions: ["list"], Content: Executions },
    detail: { actions: ["read"], Content: Execution },
  },
  {
    path: "changes",
    label: "Changes",
    icon: "clock",
    index: { actions: ["list"], operation: "readChanges", Content: Changes },
  },
  {
    path: "workflows",
    label: "Workflows",
    icon: "workflow",
    index: { actions: ["list"], Content: Workflows },
    detail: { actions: ["read", "list"], Content: Workflow },
  },
  {
    path: "queues",
    label: "Queues",
    icon: "queue",
    index: { actions: ["inspect"], Content: Queues },
  },
  {
    path: "limits",
    label: "Limits",
    icon: "gauge",
    index: { actions: ["read"], Content: Limits },
    detail: { actions: ["read"], Content: Limit },
  },
  {
    path: "schedules",
    label: "Schedules",
    icon: "calendar",
    index: { actions: ["schedule"], Content: Schedules },
    detail: { actions: ["schedule"], Content: Schedule },
  },
  {
    path: "webhooks",
    label: "Webhooks",
    icon: "webhook",
    index: { actions: ["webhook"], Content: Webhooks },
    detail: { actions: ["webhook"], Content: Webhook },
  },
  {
    path: "batches",
    label: "Batches",
    icon: "batch",
    index: { actions: ["list"], Content: Batches },
    detail: { actions: ["list"], Content: Batch },
  },
  {
    path: "cluster",
    label: "Cluster",
    icon: "cluster",
    index: { actions: ["inspect", "backup"], Content: Cluster },
  },
];

export function findPage([path = "", id, ...rest]: string[]): PageRoute | undefined {
  if (rest.length) return undefined;
  return SECTIONS.find((section) => section.path === path)?.[id ? "detail" : "index"];
}

export function mayOpen({ actions, operation }: PageRoute): boolean {
  return actions.some(can) && (!operation || canCall(operation));
}
