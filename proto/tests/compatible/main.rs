//! Checks that the `.proto` files still contain every message, field and method of every release.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod promises;

use std::path::Path;

use orbit_wire::DESCRIPTORS;
use promises::{Promises, broken, compatible, promises};
use prost::Message;

#[test]
fn proto_files_keep_every_item_of_the_golden_files() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let files = std::fs::read_dir(&folder).unwrap();
    let text: String = files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    let line = |line: &str| line.split_once('\t').map(|(name, promise)| (name.to_owned(), promise.to_owned()));
    let golden: Promises = text.lines().map(|text| line(text).unwrap()).collect();
    assert_eq!(broken(&golden, &promises(DESCRIPTORS)), Vec::<String>::new());
}

/// The Rust types of the store and peer packages are frozen in `orbit-proto`, so they would silently drop a new field.
#[test]
fn store_and_peer_packages_gain_no_new_items() {
    let released = promises(orbit_proto::DESCRIPTORS);
    let is_frozen = |name: &String| name.starts_with("orbit.store.") || name.starts_with("orbit.peer.");
    let frozen: Vec<_> = promises(DESCRIPTORS).into_keys().filter(is_frozen).collect();
    let added: Vec<_> = frozen.iter().filter(|name| !released.contains_key(*name)).collect();
    assert!(added.is_empty() && frozen.len() > 100, "put these into engine.proto or node.proto: {added:?}");
}

#[test]
fn the_descriptors_hold_every_file_and_the_comments_of_the_public_apis() {
    let set = prost_types::FileDescriptorSet::decode(DESCRIPTORS).unwrap();
    let mut packages: Vec<_> = set.file.iter().map(|file| file.package()).collect();
    packages.sort_unstable();
    assert_eq!(
        packages,
        ["api", "engine", "history", "node", "peer", "store", "worker"].map(|name| format!("orbit.{name}.v1"))
    );
    assert!(
        set.file.iter().all(
            |file| file.source_code_info.is_some() == ["orbit.api.v1", "orbit.worker.v1"].contains(&file.package())
        )
    );
}

/// The descriptors of one file.
fn descriptors(body: &str) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.proto"), format!("syntax = \"proto3\";\npackage a;\n{body}")).unwrap();
    protox::compile(["a.proto"], [directory.path()]).unwrap().encode_to_vec()
}

const OLD: &str = "
    message Ask { reserved 7; string key = 1; optional uint32 limit = 2; oneof kind { bool all = 3; Ask inner = 4; } }
    message Answer {
        repeated bytes rows = 1; map<string, uint64> counts = 2; enum How { NO = 0; YES = 1; } How how = 3;
    }
    enum Mood { UNKNOWN = 0; GOOD = 1; }
    service Desk { rpc Get(Ask) returns (Answer); rpc Watch(Ask) returns (stream Answer); }";

/// The compatibility violations caused by replacing `from` with `to` in the file `OLD`.
fn broken_by(from: &str, to: &str) -> Vec<String> {
    assert_eq!(OLD.matches(from).count(), 1, "{from}");
    compatible(&descriptors(OLD), &descriptors(&OLD.replace(from, to)))
}

#[test]
fn additions_are_compatible() {
    assert_eq!(compatible(&descriptors(OLD), &descriptors(OLD)), Vec::<String>::new());
    let more = [
        ("string key = 1;", "string key = 1; string more = 5;"),
        ("Ask inner = 4;", "Ask inner = 4; uint32 page = 6;"),
        ("GOOD = 1;", "GOOD = 1; BAD = 2;"),
        ("rpc Get", "rpc Put(Ask) returns (Answer); rpc Get"),
        ("enum Mood", "message Another {} enum Mood"),
        ("reserved 7;", "reserved 7, 8;"),
    ];
    for (from, to) in more {
        assert_eq!(broken_by(from, to), Vec::<String>::new(), "{to}");
    }
}

#[test]
fn every_incompatible_change_is_listed() {
    let cases = [
        ("string key = 1;", "", "a.Ask.key: removed"),
        ("string key = 1;", "reserved 1;", "a.Ask.key: removed"),
        ("string key = 1;", "string key = 9;", "a.Ask.key: was `string = 1`, is `string = 9`"),
        ("string key = 1;", "bytes key = 1;", "a.Ask.key: was `string = 1`, is `bytes = 1`"),
        ("string key = 1;", "string name = 1;", "a.Ask.key: removed"),
        ("string key = 1;", "repeated string key = 1;", "a.Ask.key: was `string = 1`, is `repeated string = 1`"),
        ("optional uint32", "uint32", "a.Ask.limit: was `optional uint32 = 2`, is `uint32 = 2`"),
        ("bool all = 3;", "", "a.Ask.all: removed"),
        ("reserved 7;", "bool again = 7;", "a.Ask.7: removed"),
        ("<string, uint64>", "<string, int64>", "a.Answer.CountsEntry.value: was `uint64 = 2`, is `int64 = 2`"),
        ("How how = 3;", "Mood how = 3;", "a.Answer.how: was `a.Answer.How = 3`, is `a.Mood = 3`"),
        ("YES = 1;", "", "a.Answer.How.YES: removed"),
        ("GOOD = 1;", "GOOD = 2;", "a.Mood.GOOD: was `= 1`, is `= 2`"),
        ("rpc Get(Ask) returns (Answer);", "", "a.Desk.Get: removed"),
        (
            "(stream Answer)",
            "(Answer)",
            "a.Desk.Watch: was `rpc (a.Ask) returns (stream a.Answer)`, is `rpc (a.Ask) returns (a.Answer)`",
        ),
    ];
    for (from, to, expected) in cases {
        assert_eq!(broken_by(from, to), [expected], "{to}");
    }
}

#[test]
fn removed_message_enum_or_service_is_listed_with_its_members() {
    let service = "service Desk { rpc Get(Ask) returns (Answer); rpc Watch(Ask) returns (stream Answer); }";
    assert_eq!(broken_by(service, ""), ["a.Desk: removed", "a.Desk.Get: removed", "a.Desk.Watch: removed"]);
    let mood = "enum Mood { UNKNOWN = 0; GOOD = 1; }";
    assert_eq!(broken_by(mood, ""), ["a.Mood: removed", "a.Mood.GOOD: removed", "a.Mood.UNKNOWN: removed"]);
    let (old, new) = (descriptors("message A { message B { bool c = 1; } }"), descriptors("message A {}"));
    assert_eq!(compatible(&old, &new), ["a.A.B: removed", "a.A.B.c: removed"]);
}

#[test]
fn proto_files_are_compatible_with_each_release() {
    let compat = Path::new(env!("CARGO_MANIFEST_DIR")).join("../compat");
    let mut releases = 0;
    let folders = std::fs::read_dir(compat).unwrap().map(|entry| entry.unwrap().path());
    for version in folders.filter(|folder| !folder.ends_with("backups")) {
        let path = version.join("descriptor.binpb");
        let old = std::fs::read(&path).unwrap();
        assert_eq!(compatible(&old, DESCRIPTORS), Vec::<String>::new(), "{}", path.display());
        releases += 1;
    }
    assert!(releases > 0);
}
