import shutil
from pathlib import Path
from typing import NamedTuple

import pytest
from commands import KEY, create, new_cluster, write
from orbit_nodes.sandbox import open_sandbox
from s3 import Proxy, Server


class Prepared(NamedTuple):
    target: Path
    backup: dict
    data: dict


@pytest.fixture
def sandbox(tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        yield sandbox


@pytest.fixture(scope="session")
def s3_server(tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp("s3")) as sandbox:
        yield Server(sandbox).ready()


@pytest.fixture
def s3(sandbox, s3_server):
    return sandbox.serve(Proxy(sandbox, s3_server))


@pytest.fixture(scope="session")
def originals(tmp_path_factory):
    """A plain and an encrypted backup, each of its own cluster."""
    with open_sandbox(tmp_path_factory.mktemp("originals")) as sandbox:
        prepared = {}
        for kind, settings in {"plain": {}, "encrypted": {"backup_key_file": sandbox.write("key", KEY)}}.items():
            node = new_cluster(sandbox, backup_target=kind, backup_archive="false", **settings)
            data = write(node, kind)
            prepared[kind] = Prepared(sandbox.directory / kind, create(node), data)
    return prepared


@pytest.fixture
def copy_of(sandbox, originals):
    """Copies a prepared backup into the folder `backups` of the test."""

    def copy(kind):
        target = shutil.copytree(originals[kind].target, sandbox.directory / "backups", dirs_exist_ok=True)
        return originals[kind]._replace(target=target)

    return copy
