"""The links in the packages that registries show."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

ROOT = Path(__file__).resolve().parents[2]
READMES = ["workers/python/README.md", "workers/typescript/README.md"]
POM = "workers/java/pom.xml"
URL = "https://git.example.com/team/orbit"


def stage(folder, url):
    for name in [*READMES, POM]:
        (folder / name).parent.mkdir(parents=True)
        shutil.copy(ROOT / name, folder / name)
    command = [ROOT / "scripts/add-package-urls", folder, "1.2.3"]
    env = os.environ | {"REPOSITORY_URL": url}
    return subprocess.run(command, env=env, capture_output=True, text=True, check=False)


def links(file):
    return re.findall(r"\]\(([^)#][^)]*)\)", file.read_text())


@pytest.mark.parametrize("readme", READMES)
def test_links_lead_to_the_files_of_the_release(tmp_path, readme):
    stage(tmp_path, f"{URL}.git").check_returncode()
    assert len(links(tmp_path / readme)) == len(links(ROOT / readme)) > 5
    for link in links(tmp_path / readme):
        assert link.startswith(f"{URL}/blob/v1.2.3/")
        assert (ROOT / link.removeprefix(f"{URL}/blob/v1.2.3/").partition("#")[0]).exists()


def test_without_a_url_no_dead_link_remains(tmp_path):
    stage(tmp_path, "").check_returncode()
    assert [links(tmp_path / readme) for readme in READMES] == [[], []]
    assert "A worker and a client for Orbit," in (tmp_path / READMES[0]).read_text()


def test_pom_has_what_maven_central_requires(tmp_path):
    stage(tmp_path, URL).check_returncode()
    pom = ElementTree.parse(tmp_path / POM)
    for path in ["name", "description", "licenses/license/url", "developers/developer/name", "scm/connection"]:
        assert pom.findtext("{*}" + path.replace("/", "/{*}")), path
    assert pom.findtext("{*}url") == pom.findtext("{*}scm/{*}url") == URL


def test_address_for_git_alone_is_refused(tmp_path):
    assert "expected a web address" in stage(tmp_path, "git@example.com:team/orbit.git").stderr
