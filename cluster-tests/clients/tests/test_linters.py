from orbit_nodes.sandbox import ROOT
from scenario import CLIENTS, run


def test_redocly_accepts_the_document(document):
    run("redocly", "lint", "--config", CLIENTS / "redocly.yaml", document)


def test_buf_accepts_the_proto_files():
    run("buf", "lint", cwd=ROOT / "proto")
