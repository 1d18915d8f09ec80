// The form and the report of a backtest.

import { getText, send } from "../../../lib/api";
import { mergeGroups } from "../../../lib/groups";
import { jsonError } from "../../../lib/json";
import { workflowPath } from "../load";

const PAGE_SIZE = 1000;

export interface Report {
  unchanged: number;
  changed: number;
  untested: number;
  groups?: { kind: string; message: string; count: number; examples?: { execution_id: string; detail?: string }[] }[];
  next_cursor?: string;
}

export function total({ unchanged, changed, untested }: Report): number {
  return unchanged + changed + untested;
}

class Backtest {
  form = $state({ pasted: false, source: "", version: "", status: "", limit: 1000 });
  /** Describes the document that `report` is about. */
  candidate = $state("");
  report = $state.raw<Report>();
  error = $state.raw<unknown>();
  /** Set while the backtest runs. */
  request = $state.raw<AbortController>();

  constructor(readonly workflow: string) {}

  /** Tests the pasted document, or else this version. The report grows with each page. */
  async start(deployed: string): Promise<void> {
    const { signal } = (this.request = new AbortController());
    const { pasted, version, status, limit } = this.form;
    const filter = { workflow: this.workflow, version: version || undefined, status: status || undefined };
    this.candidate = pasted ? "the pasted document" : `version ${deployed}`;
    this.report = this.error = undefined;
    try {
      const source = pasted ? this.form.source : await getText(workflowPath(this.workflow, deployed), {}, signal);
      const body = { source, format: jsonError(source) ? "yaml" : "json", filter };
      let sum: Report = { unchanged: 0, changed: 0, untested: 0 };
      do {
        const range = { cursor: sum.next_cursor, limit: Math.min(PAGE_SIZE, limit - total(sum)) };
        sum = addPage(sum, await send("POST", "backtests", { ...body, ...range }));
        signal.throwIfAborted();
        this.report = sum;
      } while (sum.next_cursor && total(sum) < limit);
    } catch (error) {
      if (signal.aborted) return;
      this.error = error;
    }
    this.request = undefined;
  }

  stop = (): void => {
    this.request?.abort();
    this.request = undefined;
  };
}

function addPage(sum: Report, page: Report): Report {
  return {
    unchanged: sum.unchanged + page.unchanged,
    changed: sum.changed + page.changed,
    untested: sum.untested + page.untested,
    groups: mergeGroups(sum.groups, page.groups),
    next_cursor: page.next_cursor,
  };
}

let last: Backtest | undefined;

/** The workflow's backtest. It outlives the page, so that a visit to an example loses neither document nor report. */
export function backtestOf(workflow: string): Backtest {
  if (last?.workflow !== workflow) last = new Backtest(workflow);
  return last;
}
