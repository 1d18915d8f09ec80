"""What both outputs share: the cursor file, the filters and the connection to Orbit."""

import hashlib
import subprocess
import threading

import pytest
from orbit_kafka.intake import SECRET
from orbit_kafka.output import WORKFLOW, Output, Workflow, statuses
from orbit_nodes.process import HOST, kill
from orbit_nodes.relay import RELAY
from orbit_nodes.sandbox import ADMIN, ENVIRONMENT, TIMEOUT, orbit, until

BOTH = ["RUNNING", "COMPLETED"]


@pytest.fixture
def failure(sandbox, node, receiver):
    """Runs a relay that must exit, and returns its status and error."""

    def run(*flags):
        valid = [f"--address=http://{node.address()}", f"--url={receiver.url}", f"--health-listen={HOST}:0"]
        files = [f"--secret-file={sandbox.write('secret', SECRET)}", "--cursor-file=cursor-0"]
        command = [RELAY, "to-webhook", *valid, *files, *flags]
        result = subprocess.run(
            command,
            cwd=sandbox.directory,
            env=ENVIRONMENT,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        return result.returncode, result.stderr

    return run


def test_a_new_relay_saves_its_position_before_the_first_change(sandbox, workflow, receiver):
    workflow.complete("before")
    relay = Output(sandbox, workflow.node, receiver.url, f"--workflow={workflow.name}").ready()
    kill(relay.process)
    (cursor,) = relay.cursor_file.read_text().split()
    assert relay.cursor_file.read_text() == cursor + "\n"

    execution = workflow.complete("after")
    # As an editor on Windows would save it. The file takes precedence over --start.
    relay.cursor_file.write_bytes(f"\ufeff{cursor}\r\n".encode())
    Output(sandbox, workflow.node, receiver.url, f"--workflow={workflow.name}", "--start=oldest").await_count(2)
    assert statuses(receiver.accepted) == {execution: BOTH}


@pytest.mark.parametrize("is_killed", [True, False])
def test_only_a_kill_repeats_a_request_in_flight(sandbox, workflow, receiver, is_killed):
    release = threading.Event()
    receiver.answer = lambda event: 200 if release.wait(TIMEOUT) else 500
    relay = Output(sandbox, workflow.node, receiver.url, f"--workflow={workflow.name}").ready()
    first = workflow.start(1)
    until("the request", lambda: receiver.attempts)
    if is_killed:
        relay.process.kill()
    else:
        relay.process.terminate()
    release.set()
    assert relay.process.wait(TIMEOUT) == (-9 if is_killed else 0)

    second = workflow.start(2)
    relay.start()
    expected = {first: ["RUNNING"] * (1 + is_killed), second: ["RUNNING"]}
    until("the changes", lambda: statuses(receiver.attempts) == expected)
    relay.stop()
    assert statuses(receiver.attempts) == expected
    assert len({event["id"] for event in receiver.attempts}) == 2


def test_filters_select_changes(sandbox, node, name, receiver):
    first, second, third = (Workflow(node, f"{name}-{letter}") for letter in "abc")
    a, b, c = (workflow.complete(1) for workflow in (first, second, third))
    deletion = orbit("delete", c, "--yes", address=f"http://{node.address()}")
    assert deletion.returncode == 0, deletion.stderr
    every = f"--workflow={name}-*"
    cases = [
        ([f"--workflow={first.name},{second.name}", "--status=completed"], {a: ["COMPLETED"], b: ["COMPLETED"]}),
        ([every, f"--exclude-workflow={second.name}", f"--exclude-workflow={third.name}"], {a: BOTH}),
        ([every, "--kind=deleted"], {c: [None]}),
        ([every, "--attention"], {}),
    ]
    for index, (flags, expected) in enumerate(cases):
        receiver.accepted.clear()
        relay = Output(sandbox, node, receiver.url, "--start=oldest", *flags, index=index).ready()
        relay.await_count(sum(map(len, expected.values())))
        relay.stop()
        assert statuses(receiver.accepted) == expected


def test_a_restricted_caller_over_tls_and_the_cursor_of_another_cluster(sandbox, ca, receiver, failure):
    token = "relay-token-0f3a9c41d7e2"
    digest = hashlib.sha256(token.encode()).hexdigest()
    callers = f'[[client]]\nid = "relay"\ntoken_sha256 = "{digest}"\nworkflows = ["own"]\nactions = ["list"]\n'
    settings = {"auth_admin_token": ADMIN, "auth_callers_file": sandbox.write("callers.toml", callers)}
    secure = sandbox.dev(cluster_shards=1, **settings, **ca.install())
    for name in ("other", "own"):
        start = {"workflow": name, "execution_id": name}
        for path, body in (("/v1/workflows", WORKFLOW | {"name": name}), ("/v1/executions", start)):
            assert secure.call(path, body, ADMIN, ca.client()).status < 300
    # Nothing listens at the first address.
    addresses = f"--address=https://{HOST}:{sandbox.port + 52},https://{secure.address()}"
    flags = [addresses, f"--ca={ca.file}", f"--token-file={sandbox.write('token', 'mistaken')}", "--start=oldest"]
    relay = Output(sandbox, secure, receiver.url, *flags)
    relay.await_log("UNAUTHENTICATED")
    assert relay.get("/readyz").status == 503
    assert relay.metrics()["feed_up"] == 0

    sandbox.write("token", token + "\n")
    relay.ready().stop()
    assert statuses(receiver.accepted) == {"own": ["RUNNING"]}

    cursor = relay.cursor_file.read_text()
    status, error = failure()
    assert status == 1
    assert "CURSOR_EXPIRED" in error
    assert "--start oldest" in error
    assert relay.cursor_file.read_text() == cursor


def test_an_expired_cursor_is_an_error(sandbox, receiver, failure):
    node = sandbox.dev(cluster_shards=1, changes_retention="1s")
    relay = Output(sandbox, node, receiver.url).ready()
    relay.stop()
    Workflow(node, "missed").complete(1)
    cursor = relay.cursor_file.read_text()
    until("the expiry", lambda: node.call("/v1/changes:read", {"cursor": cursor.strip()}).status == 410)

    status, error = failure(f"--address=http://{node.address()}")
    assert status == 1
    assert "CURSOR_EXPIRED" in error
    assert relay.cursor_file.read_text() == cursor
    assert receiver.attempts == []


def test_two_relays_cannot_share_a_cursor_file(sandbox, node, receiver, failure):
    Output(sandbox, node, receiver.url).ready()
    status, error = failure()
    assert (status, "another relay is using the file" in error) == (1, True)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "the file is empty"),
        (b"\xef\xbb\xbf\r\n", "the file is empty"),
        (b"\0" * 40, "the file is damaged"),
        (b"two\nlines\n", "the file is damaged"),
        (b"AAAA\n", "check the filters and the cursor file cursor-0"),
    ],
)
def test_a_damaged_cursor_file_is_an_error(sandbox, failure, content, message):
    file = sandbox.write("cursor-0", content)
    status, error = failure()
    assert status == 1
    assert message in error
    assert file.read_bytes() == content


@pytest.mark.parametrize(
    ("flag", "status", "message"),
    [
        ("--cursor-file=", 2, "--cursor-file is required"),
        ("--url=example", 2, "--url must have the form"),
        ("--address=,", 2, "--address needs a URL"),
        ("--start=latest", 2, "--start must be now or oldest"),
        ("--source=", 2, "--source must be a URI reference"),
        ("--workflow=", 2, "it is empty"),
        ("--concurrency=0", 2, "--concurrency must be 1 to 1000"),
        ("--dead-letter-file=cursor-0", 2, "must differ from --cursor-file"),
        ("--cursor-file=absent/cursor", 1, "--cursor-file needs a writable folder"),
        ("--dead-letter-file=absent/dead", 1, "--dead-letter-file: open absent/dead"),
        ("--token-file=absent", 1, "--token-file: open absent"),
        ("--status=broken", 1, "INVALID_REQUEST"),
        ("--kind=broken", 1, "INVALID_REQUEST"),
    ],
)
def test_a_mistake_in_the_command_line_is_named(sandbox, failure, flag, status, message):
    found, error = failure(flag)
    assert found == status
    assert message in error
    assert not (sandbox.directory / "cursor-0").exists()
