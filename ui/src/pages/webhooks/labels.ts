// Text forms of a webhook's settings.

import type { Webhook, WebhookSettings } from "../../lib/schemas";

export const SCHEMES: Record<string, string> = {
  standard: "Standard Webhooks",
  github: "GitHub",
  stripe: "Stripe",
  hmac: "Generic HMAC",
};

export function formatScheme({ scheme = "standard" }: WebhookSettings): string {
  return SCHEMES[scheme] ?? scheme;
}

export function formatAction({ signal, key, version }: WebhookSettings): string {
  if (signal) return `Sends ${signal} by ${key ? "key" : "execution id"}`;
  return version ? `Starts version ${version}` : "Starts the latest version";
}

/** The URL for senders. Without a public URL or a listener for webhooks, it is on the address of the UI. */
export function webhookUrl({ url, path }: Pick<Webhook, "url" | "path">, pageUrl = location.href): string {
  return url ?? new URL(`..${path}`, pageUrl).href;
}
