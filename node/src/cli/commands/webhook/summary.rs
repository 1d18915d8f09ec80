//! A webhook as text.

use std::fmt::Display;

use orbit_client::Client;
use orbit_client::webhooks::Webhook;
use orbit_server::internal::secret_issuer;
use serde_json::Value;
use workflow::case;

use crate::cli::output::{Output, time};

/// The URL for senders. If the node reports no URL, it serves webhooks on the address of its API.
pub(super) fn url(client: &Client, webhook: &Webhook) -> String {
    webhook.url.clone().unwrap_or_else(|| client.url(&webhook.path))
}

pub(super) fn action(webhook: &Webhook) -> String {
    webhook.setting("signal").map_or_else(|| "start".to_owned(), |signal| format!("signal {signal}"))
}

pub(super) fn scheme(webhook: &Webhook) -> String {
    webhook.setting("scheme").unwrap_or_else(|| "standard".to_owned())
}

/// Prints the name with `suffix`, and one line per setting.
pub(super) fn print(output: &mut Output, client: &Client, webhook: &Webhook, suffix: &str) {
    output.line(format_args!("{}{suffix}", webhook.name));
    field(output, "url", Some(url(client, webhook)));
    field(output, "action", Some(action(webhook)));
    for name in
        ["workflow", "version", "execution_id", "key", "payload", "filter", "dedup_id", "fairness_key", "priority"]
    {
        field(output, name, webhook.setting(name));
    }
    field(output, "start_input", webhook.setting("start_input"));
    field(output, "scheme", Some(scheme(webhook)));
    for (name, value) in webhook.settings.get("hmac").and_then(Value::as_object).into_iter().flatten() {
        field(output, name, value.as_str());
    }
    for name in ["replay_window", "ttl"] {
        field(output, name, webhook.settings.get(&format!("{name}_ms")).and_then(Value::as_u64).map(case::duration));
    }
    field(output, "revision", Some(format!("{}, since {}", webhook.revision, time::seconds(webhook.updated_at_ms))));
    let grace = webhook.previous_secret_until_ms.map(|ms| format!("valid until {}", time::seconds(ms)));
    field(output, "previous secret", grace);
    field(output, "secret", webhook.secret.as_ref());
    if webhook.secret.is_some()
        && let Some(sender) = secret_issuer(&scheme(webhook))
    {
        let command = format!("orbit webhook rotate {} --secret-file FILE --grace 0", webhook.name);
        output.note(format_args!("{sender} issues its own secret. Add the URL in {sender}, then run `{command}`."));
    } else if webhook.secret.is_some() {
        output.note("Give the secret to the sender now. It is not shown again.");
    }
}

fn field(output: &mut Output, name: &str, value: Option<impl Display>) {
    if let Some(value) = value {
        output.line(format_args!("{:<17} {value}", name.replace('_', " ")));
    }
}
