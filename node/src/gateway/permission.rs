//! The permission table. HTTP and gRPC both look up a request's operation here before its body is read.

use super::caller::Action;
use super::http::route::Operation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Permission {
    Public,
    Authenticated,
    Needs(Action),
    /// A change, with its name in the audit log.
    Audited(Action, &'static str),
}

impl Permission {
    /// There is no catch-all arm, so an operation without a row does not compile.
    pub(crate) const fn of(operation: Operation) -> Self {
        use Operation as Op;
        match operation {
            Op::Health => Self::Public,
            Op::OpenApi => Self::Authenticated,
            Op::Metrics | Op::Cluster | Op::Plan | Op::Workers => Self::Needs(Action::Inspect),
            Op::Workflows | Op::List | Op::Count | Op::Batch => Self::Needs(Action::List),
            Op::LatestWorkflow | Op::Workflow => Self::Needs(Action::Read),
            Op::Show | Op::Units | Op::Input | Op::Output | Op::History | Op::Runs | Op::Wait => {
                Self::Needs(Action::Read)
            }
            Op::Query => Self::Needs(Action::Query),
            Op::Deploy => Self::Audited(Action::Deploy, "deploy"),
            Op::Start => Self::Audited(Action::Start, "start"),
            Op::Signal | Op::SignalWithStart => Self::Audited(Action::Signal, "signal"),
            Op::Cancel => Self::Audited(Action::Cancel, "cancel"),
            Op::Pause => Self::Audited(Action::Pause, "pause"),
            Op::Resume => Self::Audited(Action::Pause, "resume"),
            Op::Redrive => Self::Audited(Action::Redrive, "redrive"),
            Op::Delete => Self::Audited(Action::Delete, "delete"),
            Op::StartBatch => Self::Audited(Action::List, "batch-start"),
            Op::StopBatch => Self::Audited(Action::Cancel, "batch-stop"),
            Op::Init => Self::Audited(Action::Administer, "init"),
            Op::Transfer => Self::Audited(Action::Administer, "transfer"),
            Op::Leave => Self::Audited(Action::Administer, "leave"),
            Op::Raise => Self::Audited(Action::Administer, "raise"),
            Op::Drain => Self::Audited(Action::Administer, "drain"),
            Op::Check => Self::Needs(Action::Administer),
            Op::Register | Op::Heartbeat | Op::Poll | Op::Unregister => Self::Needs(Action::Work),
            Op::Complete | Op::Fail | Op::TaskHeartbeat => Self::Needs(Action::Work),
        }
    }

    pub(super) const fn action(self) -> Option<Action> {
        match self {
            Self::Public | Self::Authenticated => None,
            Self::Needs(action) | Self::Audited(action, _) => Some(action),
        }
    }
}

/// Routes that have no [`Operation`], because that public enum cannot grow.
pub(super) const NODE_ROUTES: [(&str, &str, Permission); 3] = [
    ("POST", "/v1/cluster/join", Permission::Audited(Action::Administer, "join")),
    ("POST", "/v1/admin/log-level", Permission::Audited(Action::Administer, "log-level")),
    ("GET", "/v1/queues", Permission::Needs(Action::Inspect)),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{CLIENT_ACTIONS, Role};
    use crate::gateway::grpc::methods::METHODS;
    use crate::gateway::http::route::ROUTES;

    fn row(route: &str, methods: &str, permission: Permission) -> String {
        let callers = match (permission, permission.action()) {
            (Permission::Public, _) => "anyone".to_owned(),
            (_, None) => "any caller".to_owned(),
            (_, Some(action)) if Role::AnyWorker.allows(action) => "workers".to_owned(),
            (_, Some(action)) => {
                let named = CLIENT_ACTIONS.iter().find(|(_, known)| *known == action);
                named.map_or("admins only".to_owned(), |(name, _)| format!("clients with `{name}`"))
            }
        };
        let audit = if let Permission::Audited(_, name) = permission { format!("`{name}`") } else { String::new() };
        format!("| `{route}` | {methods} | {callers} | {audit} |\n")
    }

    #[test]
    fn the_manual_shows_this_table() {
        let mut table = String::new();
        for route in ROUTES {
            let methods = METHODS.iter().filter(|(_, operation)| *operation == route.operation);
            let mut methods: Vec<_> =
                methods.map(|(path, _)| format!("`{}`", path.rsplit('/').next().unwrap())).collect();
            methods.dedup();
            table +=
                &row(&format!("{} {}", route.method, route.path), &methods.join(", "), Permission::of(route.operation));
        }
        table.extend(NODE_ROUTES.map(|(method, path, permission)| row(&format!("{method} {path}"), "", permission)));
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/permissions.md");
        let page = std::fs::read_to_string(path).unwrap();
        let (head, shown) = page.rsplit_once("---|\n").unwrap();
        if std::env::var_os("UPDATE_DOCS").is_some() {
            std::fs::write(path, format!("{head}---|\n{table}")).unwrap();
        }
        assert!(shown == table, "docs/permissions.md is outdated; run this test with UPDATE_DOCS=1");
    }
}
