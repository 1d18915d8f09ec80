import runpy
import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
CURRENT = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]


def version(root, *arguments):
    return subprocess.run([root / "scripts/version", *arguments], capture_output=True, text=True, check=False)


def contents(root):
    return {path: path.read_text() for path in root.rglob("*") if path.is_file()}


@pytest.fixture
def copy(tmp_path):
    script = ROOT / "scripts/version"
    for path in [script, *dict(runpy.run_path(str(script))["locations"]())]:
        target = tmp_path / path.relative_to(ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
    return tmp_path


def test_the_chart_the_sdks_and_the_docs_have_the_version_of_the_node():
    result = version(ROOT)
    assert (result.stderr, result.stdout) == ("", f"{CURRENT}\n")


def test_a_new_version_changes_our_crates_and_no_dependency(copy):
    assert version(copy, "77.0.1").stdout == "77.0.1\n"
    for package in tomllib.loads((copy / "Cargo.lock").read_text())["package"]:
        assert (package["version"] == "77.0.1") == package["name"].startswith("orbit-")


def test_a_different_version_is_reported(copy):
    (copy / "workers/go/doc.go").write_text('const Version = "0.0.1"\n')
    result = version(copy)
    assert result.returncode == 1 and "workers/go/doc.go has version 0.0.1" in result.stderr


def test_a_malformed_version_or_a_missing_location_changes_nothing(copy):
    before = contents(copy)
    assert version(copy, "v1.2").returncode == 2
    (copy / "workers/go/doc.go").unlink()
    assert "nothing in workers/go/doc.go" in version(copy, "77.0.1").stderr
    assert contents(copy).items() < before.items()
