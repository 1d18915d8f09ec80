"""docs/postgres.md shows what its commands really print."""

from orbit_nodes.process import HOST
from orbit_nodes.relay import RELAY
from orbit_nodes.sandbox import ROOT
from orbit_postgres.servers import BIN, installation
from terminal import Terminal
from test_transcripts import check_page


def test_the_guide_shows_real_output(sandbox, postgres):
    node = sandbox.dev(cluster_shards=1)
    variables = {
        "PGHOST": HOST,
        "PGPORT": str(postgres.port),
        "PGUSER": "admin",
        "PGDATABASE": postgres.create_database().name,
        "ORBIT_ADDRESSES": node.address("grpc"),
        "ORBIT_RELAY_HEALTH_LISTEN": f"{HOST}:0",
    }
    terminal = Terminal(sandbox, ROOT / "examples/wallet", node, variables)
    (sandbox.directory / "bin/orbit-relay").symlink_to(RELAY)
    (sandbox.directory / "bin/psql").symlink_to(installation("postgresql-client-15", f"{BIN}/psql") / BIN / "psql")
    check_page("postgres.md", terminal)
