"""`make long PART=build` records cold runs of a small project, and `make check` notices when the record is outdated."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from build_cost.parts import seconds_left

ROOT = Path(__file__).parents[2]
COPIED = """.ci/run Makefile rust-toolchain.toml ci/long/build ci/mirror ci/parts/size ci/run-parts scripts/conda.sh
scripts/env.sh scripts/long scripts/rocksdb.sh scripts/rustc-wrapper"""
BUILD = "#!/bin/bash\nsource scripts/env.sh\ntimed_cargo build --offline\n"
FILES = {
    "Cargo.toml": """[workspace]
resolver = "3"
members = ["node"]
dependencies.orbit-engine.path = "engine"
[profile.fast-build]
inherits = "dev"
""",
    "node/Cargo.toml": """package = { name = "orbit-node", edition = "2024" }
bin = [{ name = "orbit", path = "src/main.rs" }]
dependencies.orbit-engine.workspace = true
""",
    "node/src/lib.rs": "",
    "node/src/main.rs": "fn main() {}\n",
    "engine/Cargo.toml": 'package = { name = "orbit-engine", edition = "2024" }\n',
    "engine/src/lib.rs": "// A comment.\n\npub fn run() {}\n",
    "docs/runs/build.json": '{"figures": {"sizes": {"crates": {}}}}',
    "ci/parts.txt": "lint first check\ncompile first test\n",
    "ci/parts/lint": "#!/bin/sh\n",
    "ci/parts/compile": BUILD,
    "scripts/demo": BUILD,
    "scripts/deps": "#!/bin/sh\n",
}
COMMIT = "git add . && git -c user.name=test -c user.email=test@example.com commit --no-gpg-sign -qm next"


def shell(checkout, script):
    environment = {name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "RUSTUP_HOME")}
    environment |= {"ORBIT_CACHE": str(checkout.parent / "usual"), "ORBIT_ROCKSDB": "source"}
    run = subprocess.run(
        ["bash", "-c", f"exec 2>&1; {script}"],
        cwd=checkout,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    return run.returncode, run.stdout


def succeed(checkout, script):
    status, output = shell(checkout, script)
    assert status == 0, output
    return json.loads((checkout / "docs/runs/build.json").read_text())["figures"]


@pytest.fixture
def checkout(tmp_path):
    checkout = tmp_path / "checkout"
    shutil.copytree(ROOT / "scripts/build_cost", checkout / "scripts/build_cost")
    for name, text in (FILES | {name: (ROOT / name).read_text() for name in COPIED.split()}).items():
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        (checkout / name).write_text(text)
        (checkout / name).chmod(0o755)
    succeed(checkout, f"cargo generate-lockfile --offline && git init -q && {COMMIT}")
    return checkout


def test_steps_keep_each_others_figures_and_their_named_cache(checkout, tmp_path):
    demo = succeed(checkout, "make long PART=build STEPS='demo sizes'")
    figures = succeed(checkout, "make long PART=build STEPS=ci CI_CACHE=../kept")
    assert figures == demo | {"ci": figures["ci"]}
    assert figures["sizes"]["crates"]["orbit-engine"]["source_lines"] == 1
    assert list(figures["demo"]["units"]) and list(figures["ci"]["units"]) == ["compile"]
    assert figures["ci"]["cpu_seconds_by_target"]["test"] == round(figures["ci"]["parts"]["compile"]["cpu_seconds"])
    assert not (tmp_path / "usual").exists()

    status, output = shell(checkout, f"ORBIT_CACHE={tmp_path}/kept .ci/run")
    assert (status, "Compiling" in output) == (0, False)
    assert output.endswith("\n2 passed, 0 failed, 0 skipped\n")
    status, output = shell(checkout, "make long PART=build STEPS=ci CI_CACHE=../kept")
    assert status != 0 and "is not empty" in output
    assert succeed(checkout, "true") == figures


def test_growth_fails_until_it_is_accepted(checkout):
    assert "orbit-engine has no recorded size" in shell(checkout, "ci/parts/size")[1]
    before = succeed(checkout, f"make long PART=build STEPS=sizes && {COMMIT} && ci/parts/size")["sizes"]["crates"]
    tables = "".join(f"pub static TABLE_{number}: [u8; 1000] = [1; 1000];\n" for number in range(200))
    (checkout / "engine/src/lib.rs").write_text(tables)
    status, output = shell(checkout, "ci/parts/size")
    assert status != 0 and "from 1 to 200 source lines\nRun `make long PART=build STEPS=sizes`" in output

    status, output = shell(checkout, "make long PART=build STEPS=sizes")
    assert status != 0 and "orbit-engine has grown" in output
    assert succeed(checkout, "true")["sizes"]["crates"] == before
    after = succeed(checkout, "make long PART=build STEPS=sizes ACCEPT=1 && ci/parts/size")["sizes"]["crates"]
    assert after["orbit-engine"]["code_bytes"] >= 200_000


@pytest.mark.parametrize(
    ("plan", "elapsed", "expected"),
    [
        ("waits computes unknown", {}, 200),
        ("waits computes", {"waits": 75}, 125),
        ("waits computes", {"waits": 999}, 100),
        ("waits +computes", {}, 250),
        ("%waits,waits waits", {}, 200),
    ],
)
def test_estimate_follows_the_longest_lane_or_the_processors(plan, elapsed, expected):
    known = {"waits": {"seconds": 100, "cpu_seconds": 0}, "computes": {"seconds": 100, "cpu_seconds": 300}}
    assert seconds_left(plan.split(), known, elapsed, cores=2) == expected
