export type Expression = "execution_id" | "key" | "payload" | "filter" | "dedup_id";

export interface WebhookSettings extends Partial<Record<Expression, string>> {
  workflow: string;
  version?: string;
  signal?: string;
  ttl_ms?: number;
  scheme?: string;
  replay_window_ms?: number;
  hmac?: { header?: string; algorithm?: string; encoding?: string; prefix?: string; timestamp_header?: string };
}

export interface Webhook {
  name: string;
  settings: WebhookSettings;
  path: string;
  url?: string;
  /** Only the response that generates a secret has it. */
  secret?: string;
  previous_secret_until_ms?: number;
  revision: number;
  updated_at_ms: number;
}

export interface Delivery {
  received_at_ms: number;
  outcome: string;
  delivery_id?: string;
  execution_id?: string;
  key?: string;
  error_code?: string;
  error_message?: string;
}
