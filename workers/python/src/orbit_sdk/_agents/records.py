"""The output of a tool's step: the tool's own result, or a record if the framework needs more than that."""

from typing import Any

# Running executions depend on these names.
RECORD = "$tool_record"
RESULT = "result"

DECLINED = object()


def returned(result: Any, record: Any = None) -> Any:
    """The output of a call that has returned `result`."""
    return result if record is None and not is_record(result) else {RECORD: record, RESULT: result}


def declined(record: Any) -> Any:
    """The output of a call without an effect, such as one that asks the model for other arguments."""
    return {RECORD: record}


def is_record(output: Any) -> bool:
    return isinstance(output, dict) and RECORD in output


def read(output: Any) -> tuple[Any, Any]:
    """The result and the record of an output. Either can be None."""
    return (output.get(RESULT), output[RECORD]) if is_record(output) else (output, None)


def compensation_input(input: Any) -> Any:
    """Replaces a record with the tool's result, or returns DECLINED. The input of any other task stays as it is."""
    if not (isinstance(input, dict) and is_record(input.get("output")) and "idempotency_key" in input):
        return input
    return input | {"output": input["output"][RESULT]} if RESULT in input["output"] else DECLINED
