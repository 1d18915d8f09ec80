"""An OpenID Connect issuer on loopback."""

import json
import ssl
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from nodes import HOST

KEYS = {
    "rsa": ("RS256", rsa.generate_private_key(65537, 2048)),
    "ec": ("ES256", ec.generate_private_key(ec.SECP256R1())),
    "next": ("ES256", ec.generate_private_key(ec.SECP256R1())),
}


def public_key(kid):
    algorithm, key = KEYS[kid]
    return jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True) | {"kid": kid, "use": "sig"}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server
        if issuer.is_down:
            return
        documents = {
            "/.well-known/openid-configuration": {"issuer": issuer.url, "jwks_uri": f"{issuer.url}/keys"},
            "/keys": {"keys": [public_key(kid) for kid in issuer.published]},
        }
        body = json.dumps(documents[self.path]).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Issuer(ThreadingHTTPServer):
    def __init__(self, certificate=None):
        super().__init__((HOST, 0), Handler)
        self.url = f"{'https' if certificate else 'http'}://{HOST}:{self.server_port}"
        self.published, self.is_down = ["rsa", "ec"], False
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.file, certificate.key_file)
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def token(self, kid="rsa", signer=None, **changes):
        """A new JWT of an admin. A claim that is set to None is left out."""
        claims = {"iss": self.url, "aud": "orbit", "sub": "ann", "groups": ["staff", "orbit-admins"]}
        claims |= {"exp": int(time.time()) + 3600, "jti": str(uuid.uuid4())} | changes
        algorithm, key = signer or KEYS[kid]
        return jwt.encode({name: value for name, value in claims.items() if value}, key, algorithm, {"kid": kid})

    def settings(self, sandbox):
        callers = sandbox.write("callers.toml", 'admin = [{id = "ops", claims = {groups = "orbit-admins"}}]')
        return {"auth_oidc_issuer": self.url, "auth_oidc_audience": "orbit", "auth_callers_file": callers}
