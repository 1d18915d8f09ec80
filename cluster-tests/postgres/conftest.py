import pytest
from orbit_nodes.sandbox import open_sandbox
from orbit_postgres.servers import PgBouncer, Postgres


@pytest.fixture(scope="session")
def postgres(tmp_path_factory):
    with open_sandbox(tmp_path_factory.mktemp("postgres")) as sandbox:
        yield Postgres(sandbox)


@pytest.fixture(scope="session")
def pooler(postgres):
    return PgBouncer(postgres)


@pytest.fixture
def sandbox(tmp_path):
    with open_sandbox(tmp_path) as sandbox:
        yield sandbox


@pytest.fixture
def database(postgres):
    database = postgres.bank()
    yield database
    database.close()
