"""The orbit-types command."""

import importlib.util
import sys

import pytest
from orbit_sdk import contracts, testing
from support import echo, failure

DOCUMENTS = """
name: shop
tasks:
  payments.charge:
    version: 1.0.0
    input:
      type: object
      required: [cents, country, order-id]
      additionalProperties: false
      properties:
        cents: {type: integer, minimum: 1}
        country: {enum: [NO, SE]}
        order-id: {type: string, format: uuid}
        from: {type: [string, "null"]}
        items: {type: array, items: {$ref: "#/$defs/item"}}
      $defs:
        item: {type: object, required: [sku], properties: {sku: {type: string}, parts: {$ref: "#/$defs/item"}}}
    output: {type: object, required: [charge], properties: {note: {type: string}}}
  mail.send: {version: 1.0.0, input: {type: array, items: {type: string}}, output: {}}
  untyped: {version: 1.0.0}
---
name: other
tasks:
  mail.send:
    version: 2.0.0
    input: {type: object, properties: {item: {$ref: "#/$defs/item"}}, $defs: {item: {type: integer}}}
    output: true
"""


async def test_generated_types_check_a_handlers_input(tmp_path, monkeypatch):
    (tmp_path / "shop.yaml").write_text(DOCUMENTS)
    contracts.main([str(tmp_path / "shop.yaml"), "--out", str(tmp_path / "tasks.py")])
    spec = importlib.util.spec_from_file_location("tasks", tmp_path / "tasks.py")
    monkeypatch.setitem(sys.modules, "tasks", types := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(types)

    charge = {
        "cents": 5,
        "country": "NO",
        "order-id": "o",
        "from": None,
        "items": [{"sku": "a", "parts": {"sku": "b"}}],
    }
    for annotation, valid, invalid in [
        (types.PaymentsChargeInput, charge, charge | {"items": [{}]}),
        (types.PaymentsChargeInput, {"cents": 5, "country": "SE", "order-id": "o"}, charge | {"country": "DK"}),
        (types.PaymentsChargeOutput, {"charge": 1}, {"note": ""}),
        (types.MailSendV1x0x0Input, ["a"], [1]),
        (types.MailSendV2x0x0Input, {"item": 1}, {"item": {}}),
    ]:
        assert await testing.run(echo(annotation), valid) == valid
        assert (await failure(echo(annotation), invalid)).code == "INVALID_INPUT"


async def test_a_generated_type_keeps_the_fields_that_its_contract_leaves_open(tmp_path):
    module = {}
    exec(contracts.generate(['{"tasks": {"a": {"input": {"type": "object"}}}}']), module)  # noqa: S102
    assert await testing.run(echo(module["AInput"]), {"any": 1}) == {"any": 1}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("tasks: [", "invalid YAML"),
        ("- 1", "not a workflow document"),
        ("tasks: {a: {version: 1.0.0}}", "no task"),
        ("tasks: {a.b: {input: {type: string}}, a-b: {input: {}}}", "two different schemas"),
        ("tasks: {a: {input: {$ref: other.json}}}", "cannot follow"),
    ],
)
def test_a_bad_document_is_named_and_writes_nothing(tmp_path, text, message):
    (tmp_path / "bad.yaml").write_text(text)
    with pytest.raises(SystemExit, match=message):
        contracts.main([str(tmp_path / "bad.yaml"), "--out", str(tmp_path / "tasks.py")])
    assert not (tmp_path / "tasks.py").exists()
