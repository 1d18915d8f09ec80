"""The flags with which the SDK's commands reach a node."""

import argparse
import os

from ._client import Client
from ._transport import Tls


def add_to(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--address", default="127.0.0.1:7401", help="the gRPC host:port of a node")
    parser.add_argument("--token-file", help="a file with the client token; defaults to the token in ORBIT_TOKEN")
    parser.add_argument("--tls", action="store_true", help="use TLS; implied by --ca and --cert")
    parser.add_argument("--ca", help="the PEM file of the certificate authority")
    parser.add_argument("--cert", help="the PEM file of the client certificate")
    parser.add_argument("--key", help="the PEM file of the client's private key")


def client(options: argparse.Namespace) -> Client:
    files = options.ca, options.cert, options.key
    tls = Tls(*files) if options.tls or any(files) else None
    token = None if options.token_file else os.environ.get("ORBIT_TOKEN") or None
    return Client(options.address, tls=tls, token=token, token_file=options.token_file)
