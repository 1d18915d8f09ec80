import { send, type Query } from "../../../lib/api";
import { toast } from "../../../lib/toast.svelte";
import type { Run } from "../run.svelte";

interface Write {
  method?: string;
  route?: string;
  body?: unknown;
  query?: Query;
}

/** Sends a write for the execution, reports its success and reloads the page's state. */
export async function perform<T>(
  run: Run,
  { method = "POST", route, body, query }: Write,
  success: string,
): Promise<T> {
  try {
    const response = await send<T>(method, route ? `${run.path}/${route}` : run.path, body, query);
    toast(success);
    return response;
  } finally {
    // A refusal often means that the page is out of date.
    void run.source.refresh();
  }
}
