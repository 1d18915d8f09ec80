import re
import zlib

import schemathesis

# Values that exist on the node, by operation. The key None applies to all.
EXISTING = {
    None: {"id": "ann", "name": "greet", "workflow": "greet", "version": "1.0.0"},
    "signal": {"name": "go"},
    "signalWithStart": {"name": "go", "input": {"who": "ann"}},
    "query": {"name": "who"},
    "start": {"input": {"who": "ann"}},
    "cancel": {"id": "bob"},
    "delete": {"id": "bob"},
}


@schemathesis.hook
def filter_case(context, case):
    """Skips what the schema excludes and a node accepts on purpose: a null body, and numbers that it caps."""
    # The HTTP server refuses a URL of 64 KiB without a JSON body. Percent-encoding can triple the bytes.
    if len(ascii((case.path_parameters, case.query))) > 20_000:
        return False
    values = [value for fields in (case.query, case.body) if isinstance(fields, dict) for value in fields.values()]
    numbers = [int(value) for value in values if re.fullmatch("[0-9]{19,100}", str(value))]
    return case.body is not None and all(number < 2**63 for number in numbers)


@schemathesis.hook
def before_call(context, case, **kwargs):
    operation = case.operation.definition.raw["operationId"]
    # About half of the valid requests name things that exist, so that they get past the 404.
    if case.meta.generation.mode.is_positive and zlib.crc32(ascii((case.path_parameters, case.body)).encode()) % 2:
        for fields in (case.path_parameters, case.body):
            if isinstance(fields, dict):
                existing = EXISTING[None] | EXISTING.get(operation, {})
                fields.update({name: value for name, value in existing.items() if name in fields})
    # A valid long poll would block for up to five minutes.
    waits = {"wait": (case.query, "timeout_ms"), "query": (case.query, "wait_ms"), "poll": (case.body, "wait_ms")}
    waits["start"] = waits["poll"]
    fields, name = waits.get(operation, (None, None))
    if isinstance(fields, dict) and (fields.get(name) is None or str(fields[name]).isdigit()):
        fields[name] = 1
