"""The generated messages of the client API, for `Client.stub` and interceptors."""

from ._gen.orbit_pb2 import *
