//! The callers file and the built-in tokens. Only digests of tokens are kept, and error messages never include a token.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::num::NonZeroU32;
use std::sync::Arc;

use orbit_actors::internal::matches_pattern;
use serde::Deserialize;
use serde_json::Value;
use subtle::ConstantTimeEq;

use super::principal::{CLIENT_RIGHTS, ClientScope, Patterns, Principal, Right, Role, WorkerScope};
use crate::config::SecurityOptions;
use crate::util::read_text;

/// Number of leading hex digits of a digest that serve as its lookup key. The whole digest is then compared in constant
/// time.
const PREFIX: usize = 16;
/// JWT claims whose value is a space-separated list: `scope` from RFC 9068, and `scp` from Microsoft Entra ID.
const SCOPE_CLAIMS: [&str; 2] = ["scope", "scp"];

/// SHA-256 in lower-case hexadecimal digits.
pub fn token_digest(token: &str) -> String {
    hex::encode(ring::digest::digest(&ring::digest::SHA256, token.as_bytes()))
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    admin: Vec<Entry>,
    client: Vec<Entry>,
    worker: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    id: String,
    token_sha256: Option<Digests>,
    client_cert: Option<String>,
    claims: Option<BTreeMap<String, String>>,
    issuer: Option<String>,
    rate: Option<u32>,
    connections: Option<u32>,
    workflows: Option<Patterns>,
    actions: Option<Vec<String>>,
    secrets: Option<Patterns>,
    signal_steps: Option<bool>,
    payloads: Option<bool>,
    ids: Option<Patterns>,
    tasks: Option<Patterns>,
    runtime: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a string or a list of strings")]
enum Digests {
    One(String),
    Several(Vec<String>),
}

impl Entry {
    /// Builds the entry's role from the configuration keys for that role. Fails if the entry sets a key that belongs to
    /// another role.
    fn role(&mut self, table: &str) -> Result<Role, String> {
        let names_tasks = self.tasks.is_some();
        let role = match table {
            "admin" => Role::Admin,
            "client" => Role::Client(ClientScope {
                workflows: self.workflows.take().ok_or("`workflows` is missing")?,
                actions: actions(&self.actions.take().ok_or("`actions` is missing")?)?,
                tasks: self.tasks.take().unwrap_or_else(Patterns::all),
                secrets: self.secrets.take().unwrap_or_default(),
                signal_steps: self.signal_steps.take().unwrap_or(false),
                payloads: self.payloads.take().unwrap_or(true),
                ids: self.ids.take().filter(|ids| !ids.is_all()),
            }),
            _ => Role::Worker(WorkerScope {
                id: self.id.clone(),
                tasks: self.tasks.take().ok_or("`tasks` is missing")?,
                runtime: self.runtime.take(),
            }),
        };
        if let Role::Client(client) = &role {
            check_client(client)?;
        }
        if !names_tasks && role.allows(Right::Deploy) && matches!(&role, Role::Client(c) if !c.workflows.is_all()) {
            tracing::warn!(client = self.id, "this client may deploy workflows that use any task; set its `tasks`");
        }
        let left = [
            ("workflows", self.workflows.is_some()),
            ("actions", self.actions.is_some()),
            ("secrets", self.secrets.is_some()),
            ("signal_steps", self.signal_steps.is_some()),
            ("payloads", self.payloads.is_some()),
            ("ids", self.ids.is_some()),
            ("tasks", self.tasks.is_some()),
            ("runtime", self.runtime.is_some()),
        ];
        left.iter().find(|(_, is_set)| *is_set).map_or(Ok(role), |(key, _)| Err(format!("`{key}` is not allowed here")))
    }
}

fn check_client(client: &ClientScope) -> Result<(), &'static str> {
    let reveals = |right: &Right| matches!(right, Right::Correct | Right::Deploy | Right::Limit | Right::Webhook);
    if !client.payloads && client.actions.iter().any(reveals) {
        return Err("`payloads = false` excludes the actions correct, deploy, limit, webhook and *; remove them");
    }
    if client.ids.as_ref().is_some_and(|ids| ids.0.is_empty()) {
        return Err("`ids` is empty; give a pattern, or remove it to allow all ids");
    }
    Ok(())
}

/// Warns about teams that may use the same worker task, because each one's worker could get the other's inputs.
fn warn_about_shared_tasks(clients: &[Entry]) {
    let teams = clients.iter().filter_map(|entry| Some((&entry.id, entry.workflows.as_ref()?, entry.tasks.as_ref()?)));
    for (index, (client, workflows, tasks)) in teams.clone().enumerate() {
        for (other, other_workflows, other_tasks) in teams.clone().skip(index + 1) {
            let shared = |own: &Patterns, with| own.shared_with(with).find(|task| !task.starts_with("orbit.")).cloned();
            if workflows.shared_with(other_workflows).next().is_none()
                && let Some(task) = shared(other_tasks, tasks).and(shared(tasks, other_tasks))
            {
                tracing::warn!(client, other, task, "these clients share a task queue; give each its own `tasks`");
            }
        }
    }
}

fn actions(names: &[String]) -> Result<Vec<Right>, String> {
    let mut actions = Vec::new();
    for name in names.iter().map(|name| name.to_lowercase()) {
        match CLIENT_RIGHTS.iter().find(|(known, _)| *known == name) {
            Some((_, action)) => actions.push(*action),
            // `*` does not include `inspect` and `backup`, because those rights cannot be limited to the client's
            // workflows.
            None if name == "*" => actions
                .extend(CLIENT_RIGHTS.iter().map(|row| row.1).filter(|a| !matches!(a, Right::Inspect | Right::Backup))),
            None => {
                return Err(format!(
                    "{name:?} is not an action; use {} or *",
                    CLIENT_RIGHTS.iter().map(|row| row.0).collect::<Vec<_>>().join(", ")
                ));
            }
        }
    }
    Ok(actions)
}

#[derive(Default)]
pub(super) struct Callers {
    tokens: HashMap<String, (String, Arc<Principal>)>,
    /// Principals by certificate name, each with its position in the file.
    certificates: HashMap<String, (usize, Arc<Principal>)>,
    /// The entries with claims, by issuer. One issuer's claims never match the entry of another.
    claims: HashMap<String, Vec<(ClaimPatterns, Arc<Principal>)>>,
}

type ClaimPatterns = BTreeMap<String, String>;

impl Callers {
    pub(super) fn load(options: &SecurityOptions) -> Result<Self, String> {
        let mut callers = Self::default();
        let built_in =
            [("admin", Role::Admin, &options.admin_token), ("worker", Role::AnyWorker, &options.worker_token)];
        for (name, role, secret) in built_in {
            let key = format!("auth.{name}_token");
            let principal = principal(name.to_owned(), role, &Entry::default(), options);
            for token in secret.values(&key)? {
                callers.add_token(token_digest(&token), &principal).map_err(|why| format!("{key}: {why}"))?;
            }
        }
        if let Some(path) = &options.callers_file {
            callers.add_file(&read_text(path)?, options).map_err(|why| format!("{}: {why}", path.display()))?;
        }
        Ok(callers)
    }

    fn add_file(&mut self, text: &str, options: &SecurityOptions) -> Result<(), String> {
        let file: File = toml::from_str(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            format!("line {}: {}", before.filter(|byte| *byte == b'\n').count() + 1, error.message())
        })?;
        warn_about_shared_tasks(&file.client);
        let mut ids = HashSet::new();
        for (table, entries) in [("admin", file.admin), ("client", file.client), ("worker", file.worker)] {
            for entry in entries {
                let id = entry.id.clone();
                let added =
                    if ids.insert(id.clone()) { self.add(table, entry, options) } else { Err("duplicate id".into()) };
                added.map_err(|why| format!("{table} {id:?}: {why}"))?;
            }
        }
        Ok(())
    }

    fn add(&mut self, table: &str, mut entry: Entry, options: &SecurityOptions) -> Result<(), String> {
        if !(1..=200).contains(&entry.id.len()) || !entry.id.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("an id has 1 to 200 ASCII characters and no spaces".into());
        }
        let principal = principal(format!("{table}:{}", entry.id), entry.role(table)?, &entry, options);
        let digests = match entry.token_sha256 {
            Some(Digests::One(digest)) => vec![digest],
            Some(Digests::Several(digests)) => digests,
            None if entry.client_cert.is_some() || entry.claims.is_some() => Vec::new(),
            None => return Err("set token_sha256, client_cert or claims".into()),
        };
        digests.iter().try_for_each(|digest| self.add_token(digest.trim().to_lowercase(), &principal))?;
        if let Some(name) = entry.client_cert {
            options.client_ca.as_ref().ok_or("client_cert needs auth.client_ca")?;
            if let Some((_, other)) = self.certificates.insert(name, (self.certificates.len(), Arc::clone(&principal)))
            {
                return Err(format!("{} has the same client_cert", other.name));
            }
        }
        if let Some(claims) = entry.claims {
            let issuer = entry.issuer.or(options.oidc_issuer.clone()).ok_or("claims needs auth.oidc_issuer")?;
            if !options.issuers().iter().any(|known| known.name == issuer) {
                return Err(format!(
                    "unknown issuer {issuer:?}; add it to auth.oidc_issuers_file and restart the node"
                ));
            }
            claims.first_key_value().ok_or("claims is empty, so it would match every token")?;
            self.claims.entry(issuer).or_default().push((claims, principal));
        } else if entry.issuer.is_some() {
            return Err("issuer needs claims".into());
        }
        Ok(())
    }

    fn add_token(&mut self, digest: String, principal: &Arc<Principal>) -> Result<(), String> {
        if digest.len() != 64 || !digest.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err("token_sha256 must be 64 hexadecimal digits; `orbit token hash` prints them".into());
        }
        if digest == token_digest("") {
            return Err("token_sha256 is the hash of an empty token".into());
        }
        match self.tokens.insert(digest[..PREFIX].to_owned(), (digest, Arc::clone(principal))) {
            Some((_, other)) if other != *principal => Err(format!("{} has the same token", other.name)),
            _ => Ok(()),
        }
    }

    pub(super) fn by_token(&self, token: &str) -> Option<Arc<Principal>> {
        let digest = token_digest(token);
        let (known, principal) = self.tokens.get(&digest[..PREFIX])?;
        bool::from(known.as_bytes().ct_eq(digest.as_bytes())).then(|| Arc::clone(principal))
    }

    pub(super) fn by_certificate(&self, names: &[String]) -> Option<Arc<Principal>> {
        let first = names.iter().filter_map(|name| self.certificates.get(name)).min_by_key(|(position, _)| *position);
        first.map(|(_, principal)| Arc::clone(principal))
    }

    pub(super) fn by_claims(&self, issuer: &str, claims: &Value) -> Option<Arc<Principal>> {
        let holds = |(name, pattern): (&String, &String)| {
            let claim = if name.starts_with('/') { claims.pointer(name) } else { claims.get(name) };
            let scopes = claim.and_then(Value::as_str).filter(|_| SCOPE_CLAIMS.contains(&name.trim_start_matches('/')));
            claim.is_some_and(|claim| claim_matches(pattern, claim))
                || scopes
                    .is_some_and(|scopes| scopes.split_ascii_whitespace().any(|scope| matches_pattern(pattern, scope)))
        };
        let entries = self.claims.get(issuer)?;
        entries.iter().find(|(wanted, _)| wanted.iter().all(holds)).map(|(_, principal)| Arc::clone(principal))
    }
}

fn claim_matches(pattern: &str, claim: &Value) -> bool {
    match claim {
        Value::String(text) => matches_pattern(pattern, text),
        Value::Bool(_) | Value::Number(_) => matches_pattern(pattern, &claim.to_string()),
        Value::Array(items) => items.iter().any(|item| claim_matches(pattern, item)),
        Value::Null | Value::Object(_) => false,
    }
}

/// Builds a principal with its limits. The default limits do not apply to admins, and zero means no limit.
fn principal(name: String, role: Role, entry: &Entry, options: &SecurityOptions) -> Arc<Principal> {
    let limit =
        |own: Option<u32>, default| NonZeroU32::new(own.unwrap_or(if role == Role::Admin { 0 } else { default }));
    let (rate, connections) =
        (limit(entry.rate, options.caller_rate), limit(entry.connections, options.caller_connections));
    Arc::new(Principal { name, role, rate, connections })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(text: &str) -> Result<Callers, String> {
        let options = SecurityOptions { oidc_issuer: Some(String::new()), ..SecurityOptions::default() };
        let text = text.replace("TOKEN", &format!("token_sha256 = '{}'", token_digest("t").to_uppercase()));
        let mut callers = Callers::default();
        callers.add_file(&text, &options).map(|()| callers)
    }

    #[test]
    fn errors_name_the_mistake_and_never_quote_a_token() {
        for (text, cause) in [
            ("[[admin]]\nid = 'a'\ntoken = 'hunter2'", "line 3: unknown field `token`"),
            ("[[Admin]]", "unknown field `Admin`"),
            ("admin = [{id = 'a', token_sha256 = 'hunter2'}]", "64 hexadecimal digits"),
            ("admin = [{id = 'a', token_sha256 = hunter2}]", "line 1"),
            ("admin = [{id = 'a'}]", "set token_sha256"),
            ("admin = [{id = '', TOKEN}]", "an id has"),
            ("admin = [{id = 'a', TOKEN, workflows = ['x']}]", "`workflows` is not allowed"),
            ("admin = [{id = 'a', TOKEN}]\nworker = [{id = 'a'}]", "worker \"a\": duplicate id"),
            ("admin = [{id = 'a', TOKEN}, {id = 'b', TOKEN}]", "admin:a has the same token"),
            ("admin = [{id = 'a', claims = {}}]", "claims is empty"),
            ("admin = [{id = 'a', claims = {a = 'b'}, issuer = 'c'}]", "unknown issuer"),
            ("admin = [{id = 'a', TOKEN, issuer = ''}]", "issuer needs claims"),
            ("admin = [{id = 'a', client_cert = 'a'}]", "needs auth.client_ca"),
            ("admin = [{id = 'a', TOKEN, payloads = false}]", "`payloads` is not allowed"),
            ("client = [{id = 'a', TOKEN, workflows = [], actions = ['*'], payloads = false}]", "excludes the actions"),
            ("client = [{id = 'a', TOKEN, workflows = [], actions = [], ids = []}]", "`ids` is empty"),
            ("client = [{id = 'a', TOKEN, actions = []}]", "`workflows` is missing"),
            ("client = [{id = 'a', TOKEN, workflows = [], actions = ['work']}]", "not an action"),
        ] {
            let error = parse(text).err().unwrap();
            assert!(error.contains(cause) && !error.contains("hunter2"), "{text}: {error}");
        }
    }

    #[test]
    fn truncated_file_never_grants_a_client_more_rights() {
        let text = "[[client]]\r\nid = 'a' # é\r\nTOKEN\r\nactions = ['Read']\r\nworkflows = ['*x']\r\n";
        let whole = parse(text).unwrap().by_token("t").unwrap();
        for (end, _) in text.char_indices() {
            assert!(parse(&text[..end]).ok().and_then(|callers| callers.by_token("t")).is_none_or(|cut| cut == whole));
        }
    }

    #[test]
    fn jwt_must_match_all_claims_of_a_caller_entry() {
        let callers = parse("admin = [{id = 'a', claims = {'/realm/roles' = 'ops-*', verified = 'true'}}]").unwrap();
        let is_admin = |roles, verified| {
            callers.by_claims("", &json!({"realm": {"roles": roles}, "verified": verified})).is_some()
        };
        assert!(is_admin(["dev", "ops-eu"], true));
        assert!(!is_admin(["dev", "ops-eu"], false) && !is_admin(["dev", "devops-eu"], true));
        assert!(callers.by_claims("", &json!({})).is_none());
    }
}
