"""`make install` with real Cargo, on a small program that links stand-ins for RocksDB and a library that it needs."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
COPIED = """.cargo/config.toml Makefile rust-toolchain.toml scripts/conda.sh scripts/env.sh scripts/install
scripts/rocksdb.sh scripts/rustc-wrapper"""
FILES = {
    "Cargo.toml": '[workspace]\nresolver = "3"\nmembers = ["node"]\n',
    "node/Cargo.toml": 'package = { name = "orbit", edition = "2024" }\n',
    "node/build.rs": """fn main() {
        let Ok(folder) = std::env::var("ROCKSDB_LIB_DIR") else { return };
        println!("cargo::rustc-link-search={folder}\\ncargo::rustc-link-lib=rocksdb\\ncargo::rustc-cfg=prebuilt");
    }""",
    "node/src/main.rs": """#![allow(unexpected_cfgs)]
    const _: () = assert!(cfg!(tokio_unstable));
    #[cfg(prebuilt)] unsafe extern "C" { safe fn answer() -> i32; }
    #[cfg(not(prebuilt))] fn answer() -> i32 { 0 }
    fn main() {
        println!("orbit {}", answer());
        if std::env::args().len() == 1 { std::io::stdin().lines().for_each(|_| println!("orbit {}", answer())) }
    }""",
    "scripts/deps": "#!/bin/sh\n",
    # micromamba create --yes --quiet --prefix PREFIX …
    "tools/micromamba": """#!/bin/sh -e
    [ -z "$NO_CONDA" ]
    mkdir -p "$5/lib" && cd "$5/lib"
    echo 'int half(void) { return 21; }' | cc -xc -shared -o libsnappy.so -
    echo 'int half(void); int answer(void) { return 2 * half(); }' |
      cc -xc -shared -fPIC -o librocksdb.so.11.0 - -L. -lsnappy '-Wl,-soname,librocksdb.so.11,-rpath,$ORIGIN'
    ln -s librocksdb.so.11.0 librocksdb.so.11 && ln -s librocksdb.so.11 librocksdb.so
    """,
}


@pytest.fixture
def checkout(tmp_path):
    checkout = tmp_path / "checkout"
    for name, text in (FILES | {name: (ROOT / name).read_text() for name in COPIED.split()}).items():
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        (checkout / name).write_text(text)
        (checkout / name).chmod(0o755)
    subprocess.check_call(["cargo", "generate-lockfile", "--offline"], cwd=checkout)
    return checkout


def install(checkout, prefix, cache="cache", **settings):
    environment = {name: value for name, value in os.environ.items() if name in ("HOME", "RUSTUP_HOME")}
    environment |= {"PATH": f"{checkout}/tools:{os.environ['PATH']}", "ORBIT_CACHE": str(checkout.parent / cache)}
    command = ["make", "install", f"PREFIX={prefix}"]
    run = subprocess.run(command, cwd=checkout, env=environment | settings, capture_output=True, text=True, check=False)
    return run.returncode, run.stdout + run.stderr


def version(prefix):
    return subprocess.check_output([prefix / "bin/orbit", "--version"], env={}, text=True)


@pytest.mark.parametrize(("cache", "settings"), [("cache", {}), ("cache", {"RUSTFLAGS": "-g"}), ("my cache", {})])
def test_binary_needs_neither_cache_nor_checkout(checkout, tmp_path, cache, settings):
    status, output = install(checkout, "../my prefix", cache, **settings)
    assert status == 0 and f"export PATH={tmp_path}/my\\ prefix/bin:" in output, output
    dynamic = subprocess.check_output(["readelf", "--dynamic", tmp_path / "my prefix/bin/orbit"], text=True)
    assert "path: [$ORIGIN/../lib/orbit]" in dynamic
    shutil.rmtree(checkout)
    shutil.rmtree(tmp_path / cache)
    assert version(tmp_path / "my prefix") == "orbit 42\n"


def test_reinstalling_leaves_a_running_binary_alone_and_another_prefix_compiles_nothing(checkout, tmp_path):
    prefix = tmp_path / "prefix"
    install(checkout, prefix)
    (prefix / "lib/orbit/librocksdb.so.10").touch()
    with subprocess.Popen([prefix / "bin/orbit"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as running:
        assert running.stdout.readline() == "orbit 42\n"
        assert install(checkout, prefix)[0] == 0
        assert running.communicate("again\n")[0] == "orbit 42\n"
    assert sorted(os.listdir(prefix / "lib/orbit")) == ["librocksdb.so.11", "libsnappy.so"]
    status, output = install(checkout, tmp_path / "second")
    assert (status, "Compiling" in output) == (0, False)


def test_rocksdb_is_compiled_without_conda(checkout, tmp_path):
    status, output = install(checkout, tmp_path / "prefix", NO_CONDA="1")
    assert status == 0 and "this build compiles it" in output, output
    assert (version(tmp_path / "prefix"), os.listdir(tmp_path / "prefix")) == ("orbit 0\n", ["bin"])


def test_unwritable_prefix_fails_before_any_work(checkout, tmp_path):
    status, output = install(checkout, checkout / "Makefile/prefix")
    assert status != 0 and f"cannot write to {checkout}/Makefile;" in output
    assert not (tmp_path / "cache").exists()


def test_prefix_that_refuses_even_root_fails_before_any_work(checkout, tmp_path):
    status, output = install(checkout, "/proc/prefix")
    assert status != 0 and "cannot write to /proc;" in output
    assert not (tmp_path / "cache").exists()
