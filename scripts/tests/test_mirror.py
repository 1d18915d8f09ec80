"""`ci/mirror` keeps a build between checkouts, and never keeps a stale one."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
COPIED = "ci/mirror rust-toolchain.toml scripts/conda.sh scripts/env.sh scripts/rocksdb.sh scripts/rustc-wrapper"
CARGO_RUN = "source scripts/env.sh && cargo run --color never 2>&1"


def shell(directory, script, *wrapper):
    return subprocess.check_output([*wrapper, "bash", "-ec", script], cwd=directory, text=True, timeout=300)


def mirrored(directory, script):
    return shell(directory, script, "ci/mirror").partition("\n")[2]


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    monkeypatch.setenv("ORBIT_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("ORBIT_ROCKSDB", "source")
    for name in ("CARGO_TARGET_DIR", "CARGO_INCREMENTAL", "GIT_DIR", "GIT_INDEX_FILE", "RUSTC_WORKSPACE_WRAPPER"):
        monkeypatch.delenv(name, raising=False)
    checkout = tmp_path / "checkout"
    for folder in ("ci", "scripts", "src"):
        (checkout / folder).mkdir(parents=True)
    for name in COPIED.split():
        shutil.copy(ROOT / name, checkout / name)
    (checkout / "Cargo.toml").write_text('[package]\nname = "tiny"\nedition = "2024"\n')
    (checkout / "src/main.rs").write_text('fn main() { print!(include_str!("word")) }')
    (checkout / "src/word").write_text("one")
    (checkout / ".gitignore").write_text("ignored\n")
    commit = "git -c user.name=test -c user.email=test@example.com commit --no-gpg-sign -m first"
    shell(checkout, f"cargo generate-lockfile --offline; git init -q; git add .; {commit}")
    return checkout


def test_second_checkout_compiles_nothing(checkout, tmp_path):
    assert "Compiling" in mirrored(checkout, CARGO_RUN)
    shell(tmp_path, "git clone -q checkout second; rm -rf checkout")
    assert "Compiling" not in mirrored(tmp_path / "second", CARGO_RUN)


def test_edited_reverted_and_deleted_file_is_noticed_whatever_its_time(checkout):
    for word in ("one", "two", "one"):
        shell(checkout, f"printf {word} >src/word; touch --date=@1 src/word")
        assert mirrored(checkout, CARGO_RUN).endswith(word)
    (checkout / "src/word").unlink()
    assert "couldn't read" in mirrored(checkout, f"{CARGO_RUN} || true")


def test_later_build_of_another_checkout_is_not_taken_as_fresh(checkout, tmp_path):
    mirrored(checkout, CARGO_RUN)
    shell(tmp_path, "git clone -q checkout second; printf two >second/src/word")
    assert shell(tmp_path / "second", f"export CARGO_INCREMENTAL=0; {CARGO_RUN}").endswith("two")
    assert mirrored(checkout, CARGO_RUN).endswith("one")


def test_clippy_verdict_of_another_checkout_is_not_taken_as_fresh(checkout, tmp_path):
    clippy = 'source scripts/env.sh; CARGO_INCREMENTAL=0 cargo clippy -- "${CLIPPY_CHECKOUT[@]}" 2>&1'
    shell(tmp_path, "git clone -q checkout second; echo 'fn unused() {}' >>checkout/src/main.rs")
    mirrored(checkout, "true")
    assert "never used" not in shell(tmp_path / "second", clippy)
    assert "never used" in mirrored(checkout, clippy)


def test_modes_links_and_kinds_follow_the_checkout(checkout):
    listing = r"find . -name .git -prune -o -printf '%p %y %m %l\n' | sort"
    for change in (
        "touch 'a b' entry",
        "chmod +x entry",
        "ln -sf nowhere entry",
        "ln -sf src entry",
        "rm entry; cp -r src entry; git add entry",
        "rm -r entry; ln -s src entry",
        "rm entry",
    ):
        shell(checkout, change)
        assert mirrored(checkout, listing) == shell(checkout, listing), change


def test_git_sees_the_checkout_and_nothing_of_an_earlier_run(checkout):
    mirrored(checkout, "mkdir ignored; touch ignored/file other; echo >>src/main.rs")
    shell(checkout, "touch new; printf two >src/word")
    state = "git status --porcelain --ignored; git rev-parse HEAD; git archive HEAD | cksum"
    assert mirrored(checkout, state) == shell(checkout, state)


def test_busy_mirror_is_left_alone(checkout):
    assert mirrored(checkout, f"'{checkout}/ci/mirror' pwd").endswith(f"\n{checkout}\n")


def test_daemon_does_not_keep_the_lock(checkout):
    daemon = int(mirrored(checkout, "sleep 300 >/dev/null 2>&1 & echo $!"))
    try:
        assert mirrored(checkout, "pwd").endswith("/cache/mirror\n")
    finally:
        os.kill(daemon, signal.SIGKILL)


def test_exit_status_and_explicit_incremental_setting_pass_through(checkout, monkeypatch):
    assert subprocess.call(["ci/mirror", "sh", "-c", "exit 7"], cwd=checkout) == 7
    assert mirrored(checkout, "echo $CARGO_INCREMENTAL") == "0\n"
    monkeypatch.setenv("CARGO_INCREMENTAL", "1")
    assert mirrored(checkout, "CI=true source scripts/env.sh; echo $CARGO_INCREMENTAL") == "1\n"


def test_run_after_an_incremental_one_compiles_nothing(checkout):
    assert "Compiling" in shell(checkout, CARGO_RUN, "env", "CARGO_INCREMENTAL=1", "ci/mirror")
    assert "Compiling" not in mirrored(checkout, CARGO_RUN)
    assert "Compiling" in shell(checkout, CARGO_RUN, "env", "CARGO_INCREMENTAL=0", "ci/mirror")
