"""Binary data in payloads."""

import sys

import pytest
from orbit_sdk._json import encode
from pydantic import BaseModel


class Image(BaseModel):
    data: bytes


@pytest.mark.parametrize("value", [b"\x89PNG", {"a": bytearray(b"\xc3")}, memoryview(b"a"), Image(data=b"\xff")])
def test_binary_data_gets_advice(value):
    with pytest.raises(ValueError, match="as base64.*option blobs"):
        encode(value)


def test_utf8_bytes_are_text_only_with_pydantic(monkeypatch):
    assert encode(b"text") == b'"text"'
    monkeypatch.setitem(sys.modules, "pydantic_core", None)
    with pytest.raises(TypeError, match="as base64.*option blobs"):
        encode(b"text")
