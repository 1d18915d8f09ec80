"""PostgreSQL and PgBouncer, on ports of a sandbox."""

import os
import pwd
import re
import shutil
import signal
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg
from orbit_nodes.process import HOST, Process, spawn
from orbit_nodes.sandbox import ENVIRONMENT, ROOT, Sandbox, until

Connection = psycopg.Connection[tuple[Any, ...]]

CACHE = Path(os.environ["ORBIT_CACHE"])
BIN = "usr/lib/postgresql/15/bin"
SCHEMA = (ROOT / "relay/postgres/orbit.sql").read_text()
# The roles have only the rights that the manual grants.
GRANTS = re.findall(r"```sql\n(GRANT .*?)```", (ROOT / "docs/postgres-reference.md").read_text(), re.DOTALL)[0]
WALLETS = """
CREATE TABLE wallets (id integer PRIMARY KEY, cents bigint NOT NULL);
CREATE TABLE ledger (reference text, wallet integer, cents bigint);
CREATE TABLE orders (id text PRIMARY KEY);
INSERT INTO wallets SELECT id, 0 FROM generate_series(0, 999) id;
CREATE FUNCTION move(reference text, wallet integer, amount bigint) RETURNS void BEGIN ATOMIC
    UPDATE wallets SET cents = cents + amount WHERE id = wallet;
    INSERT INTO ledger VALUES (reference, wallet, amount);
END;
GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC;
"""
# A body that runs this waits in COMMIT for a standby that does not exist, after its commit is durable.
HANG_IN_COMMIT = "SET LOCAL synchronous_commit = on"
SETTINGS = {
    "listen_addresses": HOST,
    "unix_socket_directories": "",
    "max_connections": 200,
    "synchronous_standby_names": "absent",
    "synchronous_commit": "local",
}


def installation(package: str, program: str) -> Path:
    """The root of a package that scripts/deps has unpacked or found."""
    return CACHE / package if (CACHE / package / program).exists() else Path("/")


class Postgres:
    """A server with the roles `shop` and `relay`. As root, it runs as `nobody`, because it refuses root."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox = sandbox
        self.port = sandbox.port + 60
        self.home = Path(sandbox.enter_context(tempfile.TemporaryDirectory(prefix="orbit-postgres-")))
        self.options: dict[str, Any] = {"cwd": self.home, "env": ENVIRONMENT, "stdin": subprocess.DEVNULL}
        root = installation("postgresql-15", f"{BIN}/postgres")
        if os.geteuid() == 0:
            user = pwd.getpwnam("nobody")
            os.chown(self.home, user.pw_uid, user.pw_gid)
            self.options |= {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
            if root != Path("/"):  # That user cannot enter root's cache.
                root = shutil.copytree(root, self.home / "root", True, shutil.ignore_patterns("bitcode", "locale"))
        self._bin = root / BIN
        arguments = ["--no-sync", "--auth=trust", "--username=admin", "--encoding=UTF8", "--no-locale", "data"]
        subprocess.run([self._bin / "initdb", *arguments], check=True, stdout=subprocess.DEVNULL, **self.options)
        self._databases = 0
        self.start()
        with self.connect("postgres") as admin:
            admin.execute("CREATE ROLE shop LOGIN; CREATE ROLE relay LOGIN")

    def start(self) -> None:
        settings = [f"--{name}={value}" for name, value in (SETTINGS | {"port": self.port}).items()]
        command = [str(self._bin / "postgres"), "-D", "data", *settings]
        self.process = spawn(self.sandbox, self.sandbox.directory / "postgres.log", command, **self.options)
        self.sandbox.callback(_quit, self.process)
        until("Postgres", lambda: accepts(self.url("postgres")))

    def kill(self) -> None:
        """Kills the server with all its backends, each of which has its own process group."""
        pid = self.process.pid
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, pid, os.WSTOPPED)
        children = [int(stat.parent.name) for stat in Path("/proc").glob("[0-9]*/stat") if _stat(stat)[1] == str(pid)]
        for child in children:
            os.kill(child, signal.SIGKILL)
        until("the end of the backends", lambda: all(_stat(Path(f"/proc/{c}/stat"))[0] == "Z" for c in children))
        self.process.kill()
        self.process.wait()

    def url(self, database: str, user: str = "admin") -> str:
        return url(self.port, database, user)

    def connect(self, database: str, user: str = "admin") -> Connection:
        return psycopg.connect(self.url(database, user), autocommit=True)

    def create_database(self, *scripts: str) -> Database:
        self._databases += 1
        name = f"db{self._databases}"
        with self.connect("postgres") as admin:
            admin.execute(f"CREATE DATABASE {name}")
        database = Database(self, name)
        for script in scripts:
            database.run(script)
        return database

    def bank(self, *scripts: str) -> Database:
        return self.create_database(SCHEMA, GRANTS, WALLETS, *scripts)


class Database:
    def __init__(self, server: Postgres, name: str) -> None:
        self.server = server
        self.name = name
        self._admin: Connection | None = None

    def url(self, user: str) -> str:
        return self.server.url(self.name, user)

    def connect(self, user: str = "shop") -> Connection:
        return self.server.connect(self.name, user)

    def run(self, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Runs as the owner, and returns the rows of the first statement."""
        if self._admin is None or self._admin.closed:
            self._admin = self.connect("admin")
        cursor = self._admin.execute(sql, parameters or None)
        return cursor.fetchall() if cursor.description is not None else []

    def value(self, sql: str, *parameters: object) -> Any:
        ((value,),) = self.run(sql, *parameters)
        return value

    def close(self) -> None:
        if self._admin:
            self._admin.close()

    def await_backend(self, wait_event: str) -> int:
        """The process id of a backend that waits for this."""
        query = "SELECT min(pid) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = %s"
        return int(until(f"a backend in {wait_event}", lambda: self.value(query, wait_event)))

    def break_commit(self) -> None:
        """Ends the connection of a transaction with HANG_IN_COMMIT."""
        self.run("SELECT pg_terminate_backend(%s)", self.await_backend("SyncRep"))


class PgBouncer:
    """Transaction pooling for the role `shop`."""

    def __init__(self, server: Postgres) -> None:
        self.port = server.port + 1
        program = shutil.which("pgbouncer", path=f"{CACHE}/pgbouncer/usr/sbin:{ENVIRONMENT['PATH']}:/usr/sbin")
        assert program, "run scripts/deps postgres"
        (server.home / "users").write_text('"shop" ""\n"relay" ""\n')
        (server.home / "pgbouncer.ini").write_text(
            f"[databases]\n* = host={HOST} port={server.port}\n"
            f"[pgbouncer]\nlisten_addr = {HOST}\nlisten_port = {self.port}\nunix_socket_dir =\n"
            "auth_type = trust\nauth_file = users\npool_mode = transaction\nserver_round_robin = 1\n"
            "server_login_retry = 1\nignore_startup_parameters = extra_float_digits\n"
        )
        command = [shutil.copy(program, server.home), "pgbouncer.ini"]
        self.process = spawn(server.sandbox, server.sandbox.directory / "pgbouncer.log", command, **server.options)
        until("PgBouncer", lambda: accepts(self.url("postgres")))

    def url(self, database: str, user: str = "shop") -> str:
        return url(self.port, database, user)


def url(port: int, database: str, user: str) -> str:
    """This form suits every driver."""
    return f"postgresql://{HOST}:{port}/{database}?user={user}"


def accepts(address: str) -> bool:
    with suppress(psycopg.OperationalError), psycopg.connect(address):
        return True
    return False


def _quit(process: Process) -> None:
    process.send_signal(signal.SIGQUIT)
    process.wait()


def _stat(path: Path) -> list[str]:
    """The state and the parent of a process. One that is gone counts as a zombie."""
    try:
        return path.read_text().rpartition(")")[2].split()[:2]
    except OSError:
        return ["Z", ""]
