"""Limits before authentication."""

from contextlib import suppress

import pytest
from orbit_nodes.sandbox import ADMIN, request


def test_oversized_headers_are_refused(sandbox):
    node = sandbox.dev(auth_admin_token=ADMIN)
    assert node.call(token="x" * 30_000).status == 401
    # The node may close the connection before the whole request is sent.
    with suppress(ConnectionError):
        assert node.call(token="x" * 200_000).status == 431
    assert node.call(token=ADMIN).status == 200


@pytest.mark.parametrize("authenticated", [1, 12])
def test_idle_anonymous_connections_lock_nobody_out(sandbox, authenticated):
    node = sandbox.dev(auth_admin_token=ADMIN, limits_connections=16)
    callers = []
    for _ in range(authenticated):
        callers.append(sandbox.enter_context(node.connect()))
        assert request(callers[-1], token=ADMIN).status == 200
    # If the node only waited for these to time out, the idle callers would time out with them.
    for index in range(100):
        idle = sandbox.enter_context(node.connect())
        if index % 2:
            idle.send(b"GET /v1/workflows HTTP/1.1\r\n")
    assert node.call(token=ADMIN).status == 200
    assert all(request(caller, token=ADMIN).status == 200 for caller in callers)


def test_bad_tokens_lock_nobody_out_and_do_not_flood_the_log(sandbox):
    node = sandbox.dev(auth_admin_token=ADMIN)
    with node.connect() as connection:
        for index in range(1000):
            assert request(connection, token=f"wrong-token-{index:012}").status == 401
            if index % 100 == 99:
                assert node.call(token=ADMIN).status == 200
    assert 1 <= node.stop().log().count("authentication failed") <= 2
