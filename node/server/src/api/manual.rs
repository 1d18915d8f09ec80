//! Checks the manual against the registry and the table of error codes. `make generate` rewrites its tables.

use std::path::{Path, PathBuf};

use super::resources;
use crate::auth::{CLIENT_RIGHTS, Right};
use crate::error::Code;
use crate::operation::{Permission, Spec};

fn page(name: &str) -> (PathBuf, String) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(name);
    let text = std::fs::read_to_string(&path).unwrap();
    (path, text)
}

/// Asserts that the table under `heading` in a manual page has these rows. If `UPDATE_DOCS` is set, rewrites the table
/// instead.
fn check_table(name: &str, heading: &str, rows: impl Iterator<Item = String>) {
    let (path, text) = page(name);
    let heading = format!("{heading}\n{}|\n", "|---".repeat(heading.matches('|').count() - 1));
    let (before, rest) = text.split_once(&heading).unwrap_or_else(|| panic!("docs/{name} has no table {heading}"));
    let after = rest.find("\n\n").map_or("", |end| &rest[end + 1..]);
    let expected = format!("{before}{heading}{}{after}", rows.map(|row| row + "\n").collect::<String>());
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(path, expected).unwrap();
    } else {
        assert!(text == expected, "docs/{name} is outdated; run `make generate`");
    }
}

fn permission_row(spec: &Spec) -> String {
    let callers = match spec.permission {
        Permission::Public => "anyone".to_owned(),
        Permission::CompletionToken => "anyone with the completion token".to_owned(),
        Permission::Authenticated => "any caller".to_owned(),
        Permission::Needs(Right::Work) => "workers".to_owned(),
        Permission::Needs(right) => {
            let named = CLIENT_RIGHTS.iter().find(|(_, known)| *known == right);
            named.map_or("admins only".to_owned(), |(name, _)| format!("clients with `{name}`"))
        }
    };
    let mut methods: Vec<_> = spec.grpc.iter().map(|path| format!("`{}`", path.rsplit('/').next().unwrap())).collect();
    methods.dedup();
    let audit = spec.audit.map(|action| format!("`{action}`")).unwrap_or_default();
    format!("| `{}` | {} | {callers} | {audit} |", spec.http, methods.join(", "))
}

#[test]
fn documented_permission_table_matches_the_registry() {
    let (text, mut specs) = (page("permissions.md").1, resources::all().specs().collect::<Vec<_>>());
    // Keep the order of the existing rows, and put new operations last.
    specs.sort_by_key(|spec| text.find(&format!("| `{}` |", spec.http)).unwrap_or(usize::MAX));
    check_table(
        "permissions.md",
        "| HTTP | gRPC | Allowed for | Audit action |",
        specs.into_iter().map(permission_row),
    );
}

#[test]
fn documented_error_tables_match_the_error_codes() {
    let api_row = |code: &Code| {
        // Convert the gRPC code to upper snake case: `InvalidArgument` becomes `INVALID_ARGUMENT`.
        let grpc = format!("{:?}", code.grpc());
        let words = grpc.chars().flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain(c.to_uppercase()));
        let (grpc, (meaning, details)) = (words.skip(1).collect::<String>(), code.documentation());
        format!("| `{code}` | {} | {grpc} | {meaning} | {details} |", code.http().as_u16())
    };
    check_table("api.md", "| Code | HTTP | gRPC | Meaning | Details |", Code::ALL.iter().map(api_row));
    let index_row =
        |code: &Code| format!("| [`{code}`]({code}.md) | {} | {} |", code.http().as_u16(), code.documentation().0);
    check_table("errors/README.md", "| Code | HTTP | Meaning |", Code::ALL.iter().map(index_row));
}
