import time

import pytest
from issuer import KEYS, Issuer
from nodes import ADMIN, REGISTRATION, receive, request, send, until


def await_accepted(node, token):
    until("the JWT to be accepted", lambda: node.call(token=token).status == 200)


@pytest.fixture
def node(sandbox, issuer):
    node = sandbox.dev(**issuer.settings(sandbox))
    await_accepted(node, issuer.token())
    return node


def test_rs256_and_es256_are_accepted(node, issuer):
    for token in (issuer.token("rsa"), issuer.token("ec"), issuer.token(aud=["other", "orbit"])):
        assert node.call(token=token).status == 200


REFUSED = {
    "alg none": ({"signer": ("none", None)}, "not a public-key signature"),
    "HS256": ({"signer": ("HS256", "k" * 32)}, "not a public-key signature"),
    "other key": ({"kid": "ec", "signer": KEYS["next"]}, "InvalidSignature"),
    "other audience": ({"aud": "other"}, "InvalidAudience"),
    "other issuer": ({"iss": "other"}, "InvalidIssuer"),
    "expired": ({"exp": int(time.time()) - 120}, "ExpiredSignature"),
    "not yet valid": ({"nbf": int(time.time()) + 3600}, "ImmatureSignature"),
    "no expiry": ({"exp": None}, "claim: exp"),
    "other group": ({"groups": ["staff"]}, "no caller matches"),
}


@pytest.mark.parametrize(("changes", "cause"), REFUSED.values(), ids=list(REFUSED))
def test_only_the_log_says_why_a_jwt_is_refused(node, issuer, changes, cause):
    response = node.call(token=issuer.token(**changes))
    assert response.status == 401 and response == node.call()
    node.await_log("authentication failed", cause)


def test_rotation_admits_the_new_key_and_revokes_the_retired_one(node, issuer):
    retired = issuer.token()
    with node.connect() as connection:
        session = request(connection, "/v1/workers/register", REGISTRATION, retired).json()["worker_session_id"]
        send(connection, "/v1/workers/poll", {"worker_session_id": session, "wait_ms": 60_000}, retired)
        issuer.published = ["ec", "next"]
        await_accepted(node, issuer.token("next"))
        assert node.call(token=retired) == node.call()
        assert receive(connection).status == 401
    node.await_log("authentication failed", "does not publish")


def test_known_keys_outlast_an_outage(node, issuer):
    issuer.is_down = True
    assert node.call(token=issuer.token("next")).status == 401
    node.await_log("cannot fetch the keys")
    assert node.call(token=issuer.token()).status == 200


def test_a_node_starts_during_an_outage_and_recovers(sandbox, issuer):
    issuer.is_down = True
    node = sandbox.dev(**issuer.settings(sandbox), auth_admin_token=ADMIN)
    assert node.call(token=ADMIN).status == 200
    assert node.call(token=issuer.token()).status == 401
    issuer.is_down = False
    await_accepted(node, issuer.token())


def test_an_https_issuer_must_be_trusted(sandbox, ca):
    issuer = sandbox.serve(Issuer(ca.issue("issuer")))
    await_accepted(sandbox.dev(**issuer.settings(sandbox), auth_oidc_ca=ca.file), issuer.token())
    sandbox.dev(**issuer.settings(sandbox)).await_log("cannot fetch the keys", "UnknownIssuer")
