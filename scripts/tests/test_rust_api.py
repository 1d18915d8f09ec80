"""The check of the Rust API finds each kind of break in a small crate, and accepts harmless changes."""

import json
import os
import subprocess

import pytest
from rust_api.items import Crate, differences, write

RELEASED = """
#[derive(Clone)] pub struct Literal { pub a: u8 }
pub struct Opaque { b: u8 }
pub enum Closed { A }
pub trait Shape { fn area(&self) -> u8; }
impl Opaque { pub fn get(&self, key: &str) -> Option<Literal> { None } }
#[doc(hidden)] pub mod old { pub fn alias() {} }
"""


def document(source, directory, *options, name="lib"):
    (directory / f"{name}.rs").write_text(source)
    command = ["rustdoc", "--edition=2024", "-Zunstable-options", "--output-format=json", "--document-hidden-items"]
    environment = os.environ | {"RUSTC_BOOTSTRAP": "1"}
    subprocess.run([*command, directory / f"{name}.rs", "--out-dir", directory, *options], env=environment, check=True)
    return json.loads((directory / f"{name}.json").read_text())


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    return write(Crate(document(RELEASED, tmp_path_factory.mktemp("released")), None).items)


@pytest.mark.parametrize(
    ("old", "new", "finding"),
    [
        ("pub fn alias() {}", "", "removed or changed: lib::old::alias"),
        ("key: &str", "key: String", "removed or changed: lib::Opaque::get"),
        ("#[derive(Clone)]", "", "removed or changed: lib::Literal implements Clone"),
        ("b: u8", "b: *const u8", "removed or changed: lib::Opaque implements Send"),
        ("pub a: u8", "pub a: u8, private: u8", "removed or changed: lib::Literal struct"),
        ("{ A }", "{ A, #[doc(hidden)] B }", "removed or changed: lib::Closed enum"),
        ("-> u8;", "-> u8; #[doc(hidden)] fn more();", "removed or changed: lib::Shape trait"),
        ("impl Opaque {", "impl Opaque { pub fn more() {}", "new: lib::Opaque::more"),
        ("pub mod old {", "pub mod old { pub struct More;", "new: lib::old::More"),
    ],
)
def test_a_break_or_an_unmarked_addition_is_found(snapshot, tmp_path, old, new, finding):
    found = differences(snapshot, document(RELEASED.replace(old, new), tmp_path), may_grow=False)
    assert any(line.startswith(finding) for line in found), found


def test_moves_and_hidden_additions_are_accepted(snapshot, tmp_path):
    changed = RELEASED.replace("b: u8", "b: u8, c: u8").replace("key:", "name:")
    source = f"""
        mod moved {{ {changed} #[doc(hidden)] impl Opaque {{ pub fn more() {{}} }} }}
        pub use moved::*;
        #[doc(hidden)] pub mod internal {{ pub struct New; }}
    """
    assert differences(snapshot, document(source, tmp_path), may_grow=False) == []


def test_released_items_are_found_behind_a_hidden_glob(snapshot, tmp_path):
    source = f"mod moved {{ {RELEASED} pub struct New; }} #[doc(hidden)] pub use moved::*;"
    assert differences(snapshot, document(source, tmp_path), may_grow=False) == []


def differences_after_a_split(snapshot, source, directory):
    inner = document(f"mod private {{ {source} }} pub use private::*; pub struct Unexported;", directory, name="inner")
    subprocess.run(["rustc", "--crate-type=lib", "--edition=2024", "inner.rs"], cwd=directory, check=True)
    facade = "pub use inner::{Closed, Literal, Opaque, Shape, old};"
    outer = document(facade, directory, f"--extern=inner={directory}/libinner.rlib")
    return differences(snapshot, outer, [inner], may_grow=False)


def test_items_may_move_to_an_internal_crate(snapshot, tmp_path):
    assert differences_after_a_split(snapshot, RELEASED, tmp_path) == []


def test_a_break_in_an_internal_crate_is_found(snapshot, tmp_path):
    [finding] = differences_after_a_split(snapshot, RELEASED.replace("key: &str", "key: String"), tmp_path)
    assert finding.startswith("removed or changed: lib::Opaque::get")
